/** Passes bucket calls through a client's gate. They are encoded already, so nothing is copied. */
import { gatedIterator } from "../../common/call-gate.ts";
import type { CallGate } from "../../common/call-gate.ts";
import type { BucketCallExecutor } from "./bucket-call-executor.ts";

export function gatedBucketCalls(source: BucketCallExecutor, gate: CallGate): BucketCallExecutor {
  // The sequence is read before the gate, which starts the waiting calls of many sequences together.
  return {
    call: ({ bucket, operation, args }) => {
      const call = { bucket, operation, args, sequence: gate.sequence };
      return gate.paced(gate.pass(() => source.call(call)));
    },
    read: ({ bucket, operation, args }) => {
      const call = { bucket, operation, args, sequence: gate.sequence };
      return gatedIterator(gate, () => source.read(call));
    },
    watch: (bucket, after) => gatedIterator(gate, () => source.watch(bucket, after)),
  };
}
