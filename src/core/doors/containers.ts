/** Recognises the bridges of Docker, Podman and nerdctl. The names are exact, because `br-lan` would be the LAN of a router. */
const bridgeNames = /^(docker0|docker_gwbridge|br-[\da-f]{12}|(cni-)?podman\d+|nerdctl0)$/

export function isContainerBridge(name: string): boolean {
  return bridgeNames.test(name)
}
