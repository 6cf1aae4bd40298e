/** Parses and writes the positions and distances of the geo commands. */
import { isValidPosition } from "../../../../models/keys/geo/geohash.ts";
import type { Position } from "../../../../models/keys/geo/geohash.ts";
import { notFloatMessage } from "../../../../models/keys/key-error.ts";
import { parseScore } from "../../../../models/keys/sorted/scores.ts";
import { ReplyError } from "../../reply-error.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import { keyArgumentAt } from "../arguments.ts";

const metresByUnit: ReadonlyMap<string, number> = new Map(
  Object.entries({ m: 1, km: 1000, ft: 0.3048, mi: 1609.34 }),
);

export function parseFloatAt(args: readonly Buffer[], at: number, error = notFloatMessage): number {
  const value = parseScore(keyArgumentAt(args, at));
  if (Number.isNaN(value)) throw new ReplyError(error);
  return value;
}

export function parsePositionAt(args: readonly Buffer[], at: number): Position {
  const position = { longitude: parseFloatAt(args, at), latitude: parseFloatAt(args, at + 1) };
  if (isValidPosition(position)) return position;
  const pair = Object.values(position).map((degrees) => {
    return degrees.toFixed(6).replace("Infinity", "inf");
  });
  throw new ReplyError(`ERR invalid longitude,latitude pair ${pair.join(",")}`);
}

/** Returns the length of the unit in metres. */
export function parseUnitAt(args: readonly Buffer[], at: number): number {
  const metres = metresByUnit.get(keyArgumentAt(args, at).toLowerCase());
  if (metres !== undefined) return metres;
  throw new ReplyError("ERR unsupported unit provided. please use M, KM, FT, MI");
}

export function writeDistance(reply: ReplyWriter, distance: number): void {
  reply.text(distance.toFixed(4));
}

export function writePosition(reply: ReplyWriter, { longitude, latitude }: Position): void {
  reply.array(2);
  for (const degrees of [longitude, latitude]) {
    const text = degrees.toFixed(17).replace(/\.?0+$/, "");
    if (reply.version === 2) reply.text(text);
    else reply.raw(Buffer.from(`,${text}\r\n`));
  }
}
