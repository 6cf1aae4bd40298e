/** Implements the HyperLogLog commands. */
import {
  addToSketch,
  estimateUnionCardinality,
  mergeSketches,
} from "../../../models/keys/hyperloglog/hyperloglogs.ts";
import {
  isSmallRequest,
  keyArguments,
  slicedReadHandler,
  writeInSlices,
} from "../sliced-commands.ts";
import {
  allKeyPositions,
  defineCommands,
  firstKeyPositions,
  keyArgumentAt,
  slowReadFlags,
  fastWriteFlags,
  slowWriteFlags,
} from "./arguments.ts";

export const hyperLogLogCommands = defineCommands(
  { group: "hyperloglog", since: "2.8.9", arity: -2 },
  {
    pfadd: {
      flags: fastWriteFlags,
      keys: firstKeyPositions,
      summary: "Adds elements to a HyperLogLog",
      run: (client, args, reply) => {
        const added = { key: keyArgumentAt(args, 0), elements: args.slice(1) };
        return writeInSlices(
          client,
          {
            keys: [added.key],
            isShort: isSmallRequest(args),
            steps: (tx, keys) => addToSketch(tx, keys, added),
          },
          (hasChanged) => reply.integer(hasChanged ? 1 : 0),
        );
      },
    },
    pfcount: {
      flags: slowReadFlags,
      keys: allKeyPositions,
      summary: "Estimates the number of different elements in HyperLogLogs",
      run: slicedReadHandler(function* (view, keys, args) {
        const count = yield* estimateUnionCardinality(view, keys, keyArguments(args));
        return (reply) => reply.integer(count);
      }),
    },
    pfmerge: {
      flags: slowWriteFlags,
      keys: allKeyPositions,
      summary: "Merges HyperLogLogs into the first",
      run: (client, args, reply) => {
        const merge = { key: keyArgumentAt(args, 0), sources: keyArguments(args.slice(1)) };
        return writeInSlices(
          client,
          { keys: keyArguments(args), steps: (tx, keys) => mergeSketches(tx, keys, merge) },
          () => reply.ok(),
        );
      },
    },
  },
);
