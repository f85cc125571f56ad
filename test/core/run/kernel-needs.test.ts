import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  moduleHints,
  featuresOf,
  type KernelGaps,
  kernelNeedsOf,
  kernelWarnings,
  prepareKernel
} from '#core/run/kernel-needs.ts'
import type { MachineDriver } from '#core/spec/drivers.ts'

const file = (path: string, text: string) => ({ path, mode: 0o644, data: new TextEncoder().encode(text) })

test('commands name the features that they use, and comments and queries name none', () => {
  const run = `ip link add link eth0 name eth0.10 type vlan id 10
# ip link add bond0 type bond
ip link show type vrf; tc qdisc show
for n in 1 2; do ip l a dum$n type dummy; done
ip tunnel add tun7 mode gre remote 10.0.0.2
tc qdisc replace dev eth0 root netem delay 10ms
echo 100 >/proc/sys/net/mpls/platform_labels
ip link add link eth0 name eth0.20 type vlan id 20`
  assert.deepEqual(Object.fromEntries(kernelNeedsOf({ run, files: [] })), {
    vlan: 'run:1',
    dummy: 'run:4',
    gre: 'run:5',
    netem: 'run:6',
    mpls: 'run:7'
  })
})

test('configurations of FRR and script files count, and other files do not', () => {
  const files = [
    file('/etc/frr/frr.conf', 'vrf default\n! mpls ldp\nvrf red\nmpls ldp\n'),
    file('/root/up', '#!/bin/sh\nwg-quick up wg0\n'),
    file('/root/README', 'ip link add bond0 type bond\n')
  ]
  assert.deepEqual(Object.fromEntries(kernelNeedsOf({ run: '', files })), {
    vrf: '/etc/frr/frr.conf:3',
    mpls: '/etc/frr/frr.conf:4',
    wireguard: '/root/up:2'
  })
  assert.match(prepareKernel({ run: '', files }), /^\{ modprobe -a mpls_router mpls_iptunnel; [^\n]*\n$/)
})

function warnings(
  driver: Exclude<MachineDriver, 'qemu'>,
  image: string,
  feature: string,
  gaps: Partial<KernelGaps>
): string[] {
  return kernelWarnings(
    ['a', 'b', 'c', 'd'].map((name) => ({
      entity: { name, driver, image: { name: image, hash: null } },
      needs: new Map([[feature, 'run:1']]),
      host: 'p1',
      gaps: { netns: [], uml: [], hasBuiltKernel: false, ...gaps }
    }))
  ).map((text) => text.replace('a (run:1), b (run:1), c (run:1) and 1 more: ', ''))
}

test('a warning depends on the kernel of the driver, and its remedy provides the feature', () => {
  assert.deepEqual(warnings('netns', 'router', 'vlan', { netns: ['bond'] }), [])
  assert.deepEqual(warnings('uml', 'router', 'vlan', { netns: ['vlan'] }), [])
  assert.deepEqual(warnings('uml', 'tiny', 'vlan', { hasBuiltKernel: true }), [])
  assert.deepEqual(warnings('uml', 'tiny', 'vlan', {}), [
    'the image tiny has no kernel module for VLANs; use `image: router`'
  ])
  assert.deepEqual(warnings('netns', 'tiny', 'vlan', { netns: ['vlan'] }), [
    'the kernel of p1 lacks VLANs; use `--driver uml` or `driver: uml` with `image: router`'
  ])
  assert.deepEqual(warnings('netns', 'router', 'srv6', { netns: ['srv6'], uml: ['srv6'] }), [
    'the kernel of p1 lacks SRv6; use `--driver uml` or `driver: uml`, and run `violin kernel build` on p1'
  ])
})

test('a quoted # begins no comment', () => {
  assert.equal(featuresOf('echo "step #1"; ip link add b type bond', 'command').length, 1)
  assert.deepEqual(featuresOf('echo step # ip link add b type bond', 'command'), [])
})

test('a command that selects BBR names the module that its host must load', () => {
  for (const command of [
    'sysctl -w net.ipv4.tcp_congestion_control=bbr',
    'echo bbr >/proc/sys/net/ipv4/tcp_congestion_control',
    'iperf3 -c b -C bbr',
    'iperf3 -c b --congestion=bbr'
  ])
    assert.deepEqual(featuresOf(command, 'command'), ['bbr'], command)
  assert.deepEqual(featuresOf('ping bbr', 'command'), [])
  assert.match(warnings('netns', 'router', 'bbr', { netns: ['bbr'] }).join(), /`modprobe tcp_bbr` on p1$/)
})

test('a failed step with BBR names the module, but only in a netns machine', () => {
  const hints = (driver: string, run: string) =>
    moduleHints({ name: 'bulk', action: { kind: 'exec', entity: 'a', run, expect: 0, retryMs: null } }, [
      { name: 'a', driver, host: 'home' }
    ])
  assert.deepEqual(hints('netns', 'sleep 1\niperf3 -c b -C bbr'), [
    'bulk uses BBR; if home lacks it, run `modprobe tcp_bbr` there'
  ])
  assert.deepEqual([...hints('uml', 'iperf3 -c b -C bbr'), ...hints('netns', 'iperf3 -c b')], [])
})
