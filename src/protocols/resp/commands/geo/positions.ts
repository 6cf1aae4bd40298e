/** Implements the geo commands on individual members. Their keys are sorted sets. */
import { mapInSteps, StepMeter } from "../../../../base/steps.ts";
import { keyFromBytes } from "../../../../base/key.ts";
import { addManyToSortedSet, FEW_ITEMS_MAX } from "../../../../models/keys/bulk-adds.ts";
import { metresBetween } from "../../../../models/keys/geo/geo-search.ts";
import {
  geohashText,
  positionOfScore,
  scoreOfPosition,
} from "../../../../models/keys/geo/geohash.ts";
import type { Position } from "../../../../models/keys/geo/geohash.ts";
import type { ScoredMember } from "../../../../models/keys/sorted/sorted-set.ts";
import {
  addToSortedSetInSteps,
  readSortedSet,
} from "../../../../models/keys/sorted/sorted-sets.ts";
import type { CommandHandler, RespClient } from "../../command.ts";
import { syntaxError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import { arrayReply, readInSlices, writeAndReplyInSlices } from "../../sliced-commands.ts";
import {
  defineCommands,
  firstKeyPositions,
  keyArgumentAt,
  slowReadFlags,
  slowWriteFlags,
  upperCaseArgumentAt,
} from "../arguments.ts";
import { readSortedSetArgument } from "../sorted/replies.ts";
import { parsePositionAt, parseUnitAt, writeDistance, writePosition } from "./geo-values.ts";

export const geoPositionCommands = defineCommands(
  { group: "geo", keys: firstKeyPositions, since: "3.2.0", flags: slowReadFlags },
  {
    geoadd: {
      arity: -5,
      flags: slowWriteFlags,
      summary: "Adds members at positions, or moves them",
      itemArguments: 3,
      run: geoadd,
    },
    geodist: { arity: -4, summary: "Returns the distance between two members", run: geodist },
    geohash: {
      arity: -2,
      summary: "Returns the positions of members as geohash strings",
      run: eachPosition((reply, position) => {
        return position === undefined ? reply.null() : reply.text(geohashText(position));
      }),
    },
    geopos: {
      arity: -2,
      summary: "Returns the longitudes and latitudes of members",
      run: eachPosition((reply, position) => {
        return position === undefined ? reply.nullArray() : writePosition(reply, position);
      }),
    },
  },
);

function geoadd(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const options = new Set<string>();
  let first = 1;
  for (; first < args.length && /^(?:NX|XX|CH)$/.test(upperCaseArgumentAt(args, first)); first++)
    options.add(upperCaseArgumentAt(args, first));
  const count = (args.length - first) / 3;
  if (count < 1 || !Number.isInteger(count) || (options.has("NX") && options.has("XX")))
    throw syntaxError();
  const key = keyArgumentAt(args, 0);
  const only = options.has("NX") ? "absent" : options.has("XX") ? "present" : undefined;
  const isShort = count <= FEW_ITEMS_MAX;
  return writeAndReplyInSlices(client, reply, {
    keys: [key],
    isShort,
    *steps(tx, keys) {
      const entries: ScoredMember[] = [];
      const meter = new StepMeter();
      for (let at = first; at < args.length; at += 3) {
        const member = keyArgumentAt(args, at + 2);
        entries.push({ member, score: scoreOfPosition(parsePositionAt(args, at)) });
        if (meter.add(member.length)) yield;
      }
      const add = isShort ? addToSortedSetInSteps : addManyToSortedSet;
      const { added, updated } = yield* add(tx, keys, { key, entries, only });
      return (out) => out.integer(options.has("CH") ? added + updated : added);
    },
  });
}

function geodist(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (args.length > 4) throw syntaxError();
  const unit = args.length === 4 ? parseUnitAt(args, 3) : 1;
  const set = readSortedSetArgument(client, args);
  const [from, to] = [1, 2].map((at) => set?.scoreOf(keyArgumentAt(args, at)));
  if (from === undefined || to === undefined) return reply.null();
  return writeDistance(reply, metresBetween(positionOfScore(from), positionOfScore(to)) / unit);
}

function eachPosition(
  write: (reply: ReplyWriter, position: Position | undefined) => void,
): CommandHandler {
  return (client, args, reply) => {
    return readInSlices(client, reply, function* (view, keys) {
      const set = readSortedSet(view, keys, keyArgumentAt(args, 0));
      const scores = yield* mapInSteps(args.slice(1), (name) => set?.scoreOf(keyFromBytes(name)));
      return arrayReply(scores, (out, score) => {
        write(out, score === undefined ? undefined : positionOfScore(score));
      });
    });
  };
}
