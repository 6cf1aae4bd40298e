/**
 * Numbers the sequences of calls that the program makes without an `await` between them. See
 * docs/design/call-order.md.
 *
 * The first call queues a microtask that ends the sequence. So a sequence never reaches the next
 * timer or I/O callback, and further calls cannot prolong it. Microtasks that were queued earlier
 * would join it, so the library also ends it where it starts or resumes the program's code.
 */

/** Fake timers can replace queueMicrotask(), but not promises. */
const resolved = Promise.resolve();
let last = 0;
let current: number | undefined;

/** Returns the positive number of the sequence that a call made now belongs to. */
export function currentSequence(): number {
  if (current === undefined) queueSequenceEnd();
  return (current ??= ++last);
}

/** Ends the sequence before any microtask that is queued after this call. */
export function queueSequenceEnd(): void {
  void resolved.then(endSequence);
}

/** Gives a handler a sequence of its own, up to its first `await`. */
export function inOwnSequence<T>(handler: () => T): T {
  const outer = current;
  endSequence();
  try {
    return handler();
  } finally {
    current = outer;
  }
}

function endSequence(): void {
  current = undefined;
}
