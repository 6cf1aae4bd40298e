/**
 * What differs between operating systems. Other code asks for a property, never for the name of
 * the system, so tests can run the code for macOS and Windows on Linux.
 */

export interface Platform {
  /**
   * Whether a write with O_DSYNC survives a power cut. On macOS it stays in the drive's cache,
   * which only F_FULLFSYNC empties; Node's fdatasync() uses that. Windows has no such flag.
   */
  readonly hasDurableWrites: boolean;
  /** Windows cannot sync a directory. NTFS journals changes of names in their order. */
  readonly canSyncDirectories: boolean;
  readonly hasFileModes: boolean;
  /** Whether local sockets are named pipes, which have no place in the file system. */
  readonly hasNamedPipes: boolean;
  /** Whether /proc describes processes and their open files. */
  readonly hasProc: boolean;
  /** Whether a process can end itself with a signal that its parent sees. */
  readonly hasSignals: boolean;
  /** Whether /bin/sh, vi and job control exist. */
  readonly hasUnixShell: boolean;
  /** What the file name of a program ends with. */
  readonly programSuffix: string;
}

export function currentPlatform(): Platform {
  const isLinux = process.platform === "linux" || process.platform === "android";
  const isWindows = process.platform === "win32";
  return {
    hasDurableWrites: isLinux,
    canSyncDirectories: !isWindows,
    hasFileModes: !isWindows,
    hasNamedPipes: isWindows,
    hasProc: isLinux,
    hasSignals: !isWindows,
    hasUnixShell: !isWindows,
    programSuffix: isWindows ? ".exe" : "",
  };
}
