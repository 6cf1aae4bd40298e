/**
 * Describes the differences between operating systems. Other code checks these properties instead
 * of the system's name, so tests can run the macOS and Windows code on Linux.
 */

export interface Platform {
  /**
   * Whether a write with O_DSYNC survives a power cut. On macOS it stays in the drive's cache,
   * which only F_FULLFSYNC empties; Node's fdatasync() uses that. Windows has no such flag.
   */
  readonly hasDurableWrites: boolean;
  /**
   * Whether directories can be synced. On Windows they cannot, but NTFS journals name changes in
   * order.
   */
  readonly canSyncDirectories: boolean;
  readonly hasFileModes: boolean;
  /** Whether local sockets are named pipes, which are not part of the file system. */
  readonly hasNamedPipes: boolean;
  /** Whether /proc describes processes and their open files. */
  readonly hasProc: boolean;
  /** Whether a process can end itself with a signal that its parent sees. */
  readonly hasSignals: boolean;
  /** Whether /bin/sh, vi and job control exist. */
  readonly hasUnixShell: boolean;
  /** The file name extension of executables. */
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
