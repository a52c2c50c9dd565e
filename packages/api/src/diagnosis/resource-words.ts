/** The English texts about resources and about settings that differ. The console adds translations. */

import { formatSize } from "./format.js";

/** A row's figures as text. */
export type ResourceFigures = Readonly<Record<"subject" | "used" | "limit" | "needed" | "left" | "share", string>>;

const dataDisk = (member: string): string => `The data disk of ${member}`;
const walDisk = (member: string): string => `The WAL disk of ${member}`;
const itself = (member: string): string => member;
const validityEffect = "New connections fail outside its validity, although open ones go on working.";

export const resourceWords = {
  formatSize: (bytes: number): string => formatSize(bytes),
  resourceSubjects: {
    "data-disk-bytes": dataDisk as (member: string) => string,
    "data-disk-inodes": dataDisk as (member: string) => string,
    "wal-disk-bytes": walDisk as (member: string) => string,
    "wal-disk-inodes": walDisk as (member: string) => string,
    "storage-quota": (member: string): string => `The database of ${member}`,
    "memory-quota": (member: string): string => `The keys and leases of ${member}`,
    "client-connections": itself as (member: string) => string,
    "address-connections": itself as (member: string) => string,
    "peer-connections": itself as (member: string) => string,
    "file-descriptors": itself as (member: string) => string,
    "server-certificate": (member: string): string => `The server certificate of ${member} (--cert-file)`,
    "client-ca": (member: string): string => `The client CA of ${member} (--trusted-ca-file)`,
    "peer-certificate": (member: string): string => `The peer certificate of ${member} (--peer-cert-file)`,
    "peer-client-certificate": (member: string): string =>
      `The peer client certificate of ${member} (--peer-client-cert-file)`,
    "peer-ca": (member: string): string => `The peer CA of ${member} (--peer-trusted-ca-file)`,
  },
  resourceFigures: {
    disk: ({ subject, left, needed }: ResourceFigures): string =>
      `${subject} has ${left} free, and the member needs ${needed}.`,
    inodes: ({ subject, left, limit }: ResourceFigures): string =>
      `${subject} has ${left} of its ${limit} inodes free.`,
    storage: ({ subject, used, share, limit }: ResourceFigures): string =>
      `${subject} takes ${used}, ${share} of its quota of ${limit}.`,
    memory: ({ subject, share, limit }: ResourceFigures): string =>
      `${subject} take ${share} of its memory quota of ${limit}.`,
    clients: ({ subject, used, limit }: ResourceFigures): string =>
      `${subject} uses ${used} of its limit of ${limit} client connections.`,
    address: ({ subject, used, limit }: ResourceFigures): string =>
      `One address has ${used} connections to ${subject}, and the limit for an address is ${limit}.`,
    peers: ({ subject, used, limit }: ResourceFigures): string =>
      `${subject} uses ${used} of its limit of ${limit} connections to a peer port.`,
    files: ({ subject, used, limit }: ResourceFigures): string =>
      `${subject} uses ${used} of its limit of ${limit} file descriptors.`,
  },
  willExpire: (subject: string, date: string): string => `${subject} expires at ${date}.`,
  hasExpired: (subject: string, date: string): string => `${subject} expired at ${date}.`,
  notValidYet: (subject: string): string => `${subject} is not valid yet.`,
  alsoAffected: (members: string): string => `This also affects ${members}.`,
  resourceEffects: {
    disk: "A member exits when it cannot write.",
    inodes: "A member exits when it cannot create a file.",
    storage: "At 100% the cluster refuses writes.",
    memory: "At 100% a voter raises NOSPACE, and a replica stops serving.",
    clients: "At the limit a member closes new connections.",
    address: "At the limit a member closes new connections from that address.",
    peers: "At the limit other members cannot connect to it.",
    files: "At the limit a member accepts no connection, and may exit.",
    certificate: validityEffect as string,
    authority: validityEffect as string,
  },
  resourceRemedies: {
    disk: "Free space on that disk, or enlarge it. Delete no WAL or database file (docs/incidents/space.md).",
    inodes: "Delete other programs' files on that disk. Delete no WAL or database file (docs/incidents/space.md).",
    memory:
      "Give all members more memory (the container's limit, or --memory-limit-bytes), or delete keys and compact. --quota-backend-bytes does not help.",
    clients:
      "Find the client that holds the connections, and restart it if it leaks watches. Otherwise raise --max-client-connections and the limit of open files (docs/incidents/connections.md).",
    address:
      "Find the client at that address, and restart it if it leaks connections. Otherwise raise --max-connections-per-address (docs/incidents/connections.md).",
    peers:
      "Find the program that holds the connections. Only members should reach a peer port (docs/incidents/connections.md).",
    files: "Raise the limit of open files (ulimit -n, or LimitNOFILE), and restart the members one at a time.",
    certificate:
      "Write a new certificate and key over the old files. Members use them without a restart (docs/operations/certificates.md).",
    authority:
      "Restart no member yet. Add a new CA to the CA files, and then write certificates from it over the old ones (docs/operations/certificates.md).",
  },
  checkValidity: "Check the clocks of the member and of the machine that issued it, or go back to the previous files.",
  foundSettingsDiffer: (flag: string, values: string): string => `The members differ in --${flag}: ${values}.`,
  settingEffects: {
    "quota-backend-bytes": "The smallest quota stops the writes of the whole cluster.",
    "auth-token": "With authentication, a token from one member is refused by another.",
    "election-timeout": "A member with a shorter timeout gives up on a leader that the others still follow.",
  },
  alignSetting: "Give all members the same value, and restart them one at a time.",
};

export type ResourceWords = typeof resourceWords;
