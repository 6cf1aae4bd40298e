/** A stream of answers that is opened again when the server is lost, if calls are retried. */
import { isCronosError } from "../base/errors.ts";
import { errorOfFailure } from "../protocols/grpc/messages/grpc-status.ts";
import type { RemoteCalls } from "./remote-calls.ts";

export interface StreamCall {
  next(): Promise<IteratorResult<object>>;
  cancel(): void;
}

interface Resumption<Item> {
  readonly retries: ReturnType<RemoteCalls["retries"]>;
  /** Opens a call that continues after the last part that was decoded. */
  readonly open: () => StreamCall;
  readonly decode: (part: object) => Item;
  readonly canResume?: () => boolean;
  readonly onEnd?: () => void;
}

/** Without a `first` call, the first next() opens one. return() ends a next() that waits. */
export function resumedStream<Item>(resumption: Resumption<Item>, first?: StreamCall) {
  const { retries, open, decode, canResume, onEnd } = resumption;
  let call = first;
  let hasEnded = false;
  const end = async (): Promise<IteratorResult<Item, undefined>> => {
    hasEnded = true;
    onEnd?.();
    call?.cancel();
    return { done: true, value: undefined };
  };
  const next = async (): Promise<IteratorResult<Item, undefined>> => {
    for (;;) {
      if (hasEnded) return end();
      const asked = (call ??= open());
      try {
        const { done, value } = await asked.next();
        return done === true || hasEnded ? end() : { done: false, value: decode(value) };
      } catch (failure) {
        if (hasEnded) return end();
        const error = errorOfFailure(failure);
        if (canResume?.() === false || !isCronosError(error) || !(await retries.again(error))) {
          onEnd?.();
          throw error;
        }
        if (call === asked) call = undefined;
      }
    }
  };
  const stream = { next, return: end, [Symbol.asyncIterator]: () => stream };
  return stream;
}
