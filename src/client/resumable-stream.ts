/** Wraps a response stream so that it reopens after a lost connection, if retries are enabled. */
import { isCronosError } from "../base/errors.ts";
import { grpcErrorToCronosError } from "../protocols/grpc/messages/grpc-status.ts";
import type { RpcClient } from "./rpc-client.ts";

export interface StreamCall {
  next(): Promise<IteratorResult<object>>;
  cancel(): void;
}

interface Resumption<Item> {
  readonly retries: ReturnType<RpcClient["retries"]>;
  /** Opens a call that continues after the last response that was decoded. */
  readonly open: () => StreamCall;
  readonly decode: (part: object) => Item;
  readonly canResume?: () => boolean;
  /** Whether to replace the call, because it has a better route. */
  readonly isOutdated?: () => boolean;
  /** Whether to reopen at once after this error, because the next call takes another route. */
  readonly canFallBack?: (error: unknown) => boolean;
  readonly onEnd?: () => void;
}

/**
 * Returns an iterator over the decoded responses. If `first` is omitted, the first next() opens the
 * call. return() also ends a pending next(), and reroute() moves it to a better route.
 */
export function createResumableStream<Item>(resumption: Resumption<Item>, first?: StreamCall) {
  const { retries, open, decode, canResume, isOutdated, canFallBack, onEnd } = resumption;
  let call = first;
  let hasEnded = false;
  const end = async (): Promise<IteratorResult<Item, undefined>> => {
    hasEnded = true;
    onEnd?.();
    call?.cancel();
    return { done: true, value: undefined };
  };
  const replaced = new WeakSet<StreamCall>();
  const reroute = (): void => {
    if (call === undefined || hasEnded || isOutdated?.() !== true) return;
    replaced.add(call);
    call.cancel();
    call = undefined;
  };
  const next = async (): Promise<IteratorResult<Item, undefined>> => {
    reroute();
    for (;;) {
      if (hasEnded) return end();
      const currentCall = (call ??= open());
      try {
        const { done, value } = await currentCall.next();
        if (replaced.has(currentCall)) continue;
        return done === true || hasEnded ? end() : { done: false, value: decode(value) };
      } catch (failure) {
        if (hasEnded) return end();
        if (replaced.has(currentCall)) continue;
        const error = grpcErrorToCronosError(failure);
        if (
          canResume?.() === false ||
          !isCronosError(error) ||
          !(canFallBack?.(error) === true || (await retries.waitForRetry(error)))
        ) {
          onEnd?.();
          throw error;
        }
        if (call === currentCall) call = undefined;
      }
    }
  };
  const stream = { next, return: end, reroute, [Symbol.asyncIterator]: () => stream };
  return stream;
}
