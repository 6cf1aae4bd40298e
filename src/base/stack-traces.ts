/** Calls `run`. The errors that are created meanwhile get no stack, which is most of their cost. */
export function withoutStackTraces<T>(run: () => T): T {
  const { stackTraceLimit } = Error;
  // Unlike an assignment, Reflect.set() does not throw if the application has frozen Error.
  Reflect.set(Error, "stackTraceLimit", 0);
  try {
    return run();
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  }
}
