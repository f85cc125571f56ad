/** Remedies for a host whose kernel cannot run machines. */

export const containerRemedy = 'permit namespaces and mounts; docs/install.md has the options for a container'
export const realKernelRemedy =
  'run VIOLIN on Linux itself or in a virtual machine, not in gVisor or an emulated container'
