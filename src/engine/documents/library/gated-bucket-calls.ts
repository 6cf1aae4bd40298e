/** Passes bucket calls through a client's gate. They are encoded already, so nothing is copied. */
import { gatedIterator } from "../../common/call-gate.ts";
import type { CallGate } from "../../common/call-gate.ts";
import type { BucketCallExecutor } from "./bucket-call-executor.ts";

export function gatedBucketCalls(source: BucketCallExecutor, gate: CallGate): BucketCallExecutor {
  return {
    call: (call) => gate.paced(gate.pass(() => source.call(call))),
    read: (call) => gatedIterator(gate, () => source.read(call)),
    watch: (bucket, after) => gatedIterator(gate, () => source.watch(bucket, after)),
  };
}
