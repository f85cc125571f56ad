/** The keys of Compose that have no counterpart in a topology. */
import type { Unsupported } from './reader.ts'

type Keys = Readonly<Record<string, Unsupported>>

function all(keys: string, meaning: Unsupported): Keys {
  return Object.fromEntries(keys.split(' ').map((key) => [key, meaning]))
}

const needsHost: Unsupported = {
  problem: 'needs access to the host, from which machines are isolated',
  remedy: 'remove it, or give the service a profile to leave it out'
}
const unsupported: Unsupported = { problem: 'is not supported', remedy: 'remove it' }
const noLimit: Unsupported = { note: 'only the memory of a service is limited' }

export const fileKeys: Keys = { version: null, models: unsupported }

export const serviceKeys: Keys = {
  // A machine reaps its processes.
  ...all('expose labels label_file annotations attach init', null),
  develop: { note: 'bind the folder, or run `violin up` after an edit' },
  ...all('stdin_open tty', { note: 'a program has no terminal; use `violin exec`' }),
  ...all('security_opt userns_mode cgroup', {
    note: 'the machine isolates the service'
  }),
  ...all(
    'cpus cpuset cpu_count cpu_percent cpu_period cpu_quota cpu_shares cpu_rt_period cpu_rt_runtime',
    noLimit
  ),
  ...all('pids_limit blkio_config storage_opt cgroup_parent', noLimit),
  ...all('mem_reservation mem_swappiness memswap_limit oom_kill_disable oom_score_adj', noLimit),
  domainname: { note: 'write the whole name in `hostname:`' },
  logging: { note: '`violin logs` prints the output' },
  mac_address: { note: 'VIOLIN chooses MAC addresses' },
  platform: { note: 'images have the architecture of this host' },
  pull_policy: { note: '`up` downloads only the images that this host lacks' },
  ...all('privileged devices device_cgroup_rules gpus pid ipc uts use_api_socket external_links', needsHost),
  ...all('runtime isolation credential_spec provider models post_start pre_stop', unsupported),
  volumes_from: { problem: 'is not supported', remedy: 'name the volumes in each service' }
}

/** Compose itself applies these only in a swarm. */
export const deployKeys: Keys = all('mode labels placement endpoint_mode update_config rollback_config', null)
export const restartKeys: Keys = all('delay window', {
  note: 'a program restarts after pauses of 1 s to 30 s'
})
export const limitKeys: Keys = all('cpus pids', noLimit)
export const reservationKeys: Keys = {
  ...all('cpus memory', noLimit),
  devices: needsHost,
  generic_resources: needsHost
}

export const buildKeys: Keys = {
  ...all('cache_from cache_to labels tags provenance sbom', null),
  ...all('no_cache no_cache_filter pull platforms extra_hosts shm_size ulimits isolation', {
    note: 'the builder uses its defaults'
  }),
  ...all('ssh privileged entitlements secrets additional_contexts', {
    problem: 'would give the build more than its context',
    remedy: 'build the image yourself, and replace `build:` by `image:`'
  })
}

export const networkKeys: Keys = {
  ...all('name labels attachable enable_ipv4', null),
  driver_opts: { note: 'a network is a vLAN, whose keywords go under `x-violin:`' },
  external: { note: 'the network is a new vLAN of this VIOLIN alone' }
}
export const poolKeys: Keys = {
  gateway: null,
  ...all('ip_range aux_addresses', { note: 'services get the first free addresses of the subnet' })
}
export const attachmentKeys: Keys = all(
  'priority gw_priority mac_address link_local_ips driver_opts interface_name',
  {
    note: 'a service has eth0, eth1… in the order of its networks'
  }
)

export const volumeKeys: Keys = {
  ...all('name labels', null),
  ...all('external driver_opts', {
    problem: 'names data outside of the VIOLIN, which machines cannot mount',
    remedy: 'remove it, and copy the data with `violin cp`'
  })
}
export const sourceKeys: Keys = {
  ...all('name labels', null),
  ...all('external driver driver_opts template_driver', {
    problem: 'names data that only Docker has',
    remedy: 'write `file:` instead'
  })
}
