/** Classifies the error replies that a Redis client receives. */

export function isReplyError(error: unknown): error is Error {
  return error instanceof Error && error.name === "ReplyError";
}

/**
 * Reports whether the error is expected during a failover or while a disk is full. The command may
 * still have been executed.
 */
export function isTransientReplyError({ message }: Error): boolean {
  return /^(TRYAGAIN|MISCONF|BUSY) /.test(message);
}
