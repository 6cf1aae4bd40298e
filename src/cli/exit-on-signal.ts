/** Lets a command clean up when it is interrupted. */

/** The exit status that a shell reports for a process terminated by each signal. */
const signals = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const;

/** If a signal arrives during `run`, calls `cleanUp` and exits. */
export async function exitOnSignal<T>(cleanUp: () => void, run: () => Promise<T>): Promise<T> {
  const watched = Object.entries(signals).map(([signal, status]) => {
    const end = (): void => {
      cleanUp();
      process.exit(status);
    };
    process.on(signal, end);
    return [signal, end] as const;
  });
  try {
    return await run();
  } finally {
    for (const [signal, end] of watched) process.off(signal, end);
  }
}
