/** Implements the HyperLogLog commands. */
import {
  addToSketch,
  estimateUnionCardinality,
  mergeSketches,
} from "../../../models/keys/hyperloglog/hyperloglogs.ts";
import {
  allKeyPositions,
  defineCommands,
  firstKeyPositions,
  keyArgumentAt,
  keyArgumentsFrom,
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
      run: ({ session }, args, reply) => {
        const keys = session.keys();
        const added = { key: keyArgumentAt(args, 0), elements: args.slice(1) };
        reply.integer(session.write((tx) => addToSketch(tx, keys, added)) ? 1 : 0);
      },
    },
    pfcount: {
      flags: slowReadFlags,
      keys: allKeyPositions,
      summary: "Estimates the number of different elements in HyperLogLogs",
      run: ({ session }, args, reply) => {
        reply.integer(
          estimateUnionCardinality(session.view(), session.keys(), keyArgumentsFrom(args, 0)),
        );
      },
    },
    pfmerge: {
      flags: slowWriteFlags,
      keys: allKeyPositions,
      summary: "Merges HyperLogLogs into the first",
      run: ({ session }, args, reply) => {
        const keys = session.keys();
        const merge = { key: keyArgumentAt(args, 0), sources: keyArgumentsFrom(args, 1) };
        session.write((tx) => mergeSketches(tx, keys, merge));
        reply.ok();
      },
    },
  },
);
