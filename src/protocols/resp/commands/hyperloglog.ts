/** Implements the HyperLogLog commands. */
import {
  addToSketch,
  countSketches,
  mergeSketches,
} from "../../../models/keys/hyperloglog/hyperloglogs.ts";
import {
  allKeys,
  family,
  firstKey,
  keyAt,
  keysFrom,
  readSlow,
  writeFast,
  writeSlow,
} from "./arguments.ts";

export const hyperLogLogCommands = family(
  { group: "hyperloglog", since: "2.8.9", arity: -2 },
  {
    pfadd: {
      flags: writeFast,
      keys: firstKey,
      summary: "Adds elements to a HyperLogLog",
      run: ({ session }, args, reply) => {
        const keys = session.keys();
        const added = { key: keyAt(args, 0), elements: args.slice(1) };
        reply.integer(session.write((tx) => addToSketch(tx, keys, added)) ? 1 : 0);
      },
    },
    pfcount: {
      flags: readSlow,
      keys: allKeys,
      summary: "Estimates the number of different elements in HyperLogLogs",
      run: ({ session }, args, reply) => {
        reply.integer(countSketches(session.view(), session.keys(), keysFrom(args, 0)));
      },
    },
    pfmerge: {
      flags: writeSlow,
      keys: allKeys,
      summary: "Merges HyperLogLogs into the first",
      run: ({ session }, args, reply) => {
        const keys = session.keys();
        const merge = { key: keyAt(args, 0), sources: keysFrom(args, 1) };
        session.write((tx) => mergeSketches(tx, keys, merge));
        reply.ok();
      },
    },
  },
);
