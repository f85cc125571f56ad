/** The versions of the record format, each by what it added. Every peer reads all of them, so a new one needs the gate of releases.ts. */
export const recordFormats = {
  /** Hosts keep the fields that they do not know. */
  extensibleRecords: 2,
  /** Hosts keep records of unknown kinds, and pass them on. */
  unknownRecords: 3,
  /** Large specifications are packed (packed-spec.ts). */
  packedRecords: 4,
  publishedPorts: 5,
  threads: 6,
  keptFiles: 7,
  sharedViolins: 8,
  /** Hubs, cables, carriers, over 16 vNICs and an MTU over 9000. */
  labWiring: 9,
  /** The record only names the files of a machine. */
  fileSets: 10,
  /** Over 64 KiB, or above `formerLimits`. */
  largeRecords: 11,
  /** Directions, queue disciplines, traces and later conditions of a link. */
  linkModels: 12,
  /** Access rules, devices and exits of a private network. */
  networkAccess: 13,
  qemuMachines: 14,
  /** The init of a container image. */
  initMachines: 15,
  checkpoints: 16,
  machineUsers: 17,
  aliases: 18,
  delayedStarts: 19,
  hostUsr: 20,
  /** Access rules for the hosts of a site. */
  siteRules: 21,
  renamedMachines: 22,
  /** Access rules that say who may offer which routes. */
  routeRules: 23,
  /** The queue of a link has over 4,096 frames. */
  longQueues: 24,
  ospfCosts: 25,
  /** The watched program of any image, its words, and variables that only it gets. */
  watchedPrograms: 26,
  /** A shared folder is one archive, with its links. */
  folderArchives: 27,
  /** Several aliases, a host name and volumes, as a service of Compose has them. */
  serviceWords: 28,
  natKinds: 29,
  /** Partitions and delays between groups of machines. */
  pathRules: 30,
  /** The host of a router computes its static routes. */
  computedRoutes: 31,
  /** Volumes, and further mounts of a machine. */
  volumes: 32,
  /** Folders of the user that a machine mounts, or that a volume mirrors. */
  binds: 33,
  /** Health checks, jobs and the other settings of a service of Compose, `writeback:`, and the seeds, ports, rates and ends of faults. */
  services: 34
} as const
