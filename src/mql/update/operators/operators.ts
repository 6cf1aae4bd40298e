/** The operators of updates by their names. */
import type { UpdateOperatorParser } from "../modifier.ts";
import { parseBit, parseInc, parseMul } from "./arithmetic.ts";
import { parseAddToSet, parsePop, parsePull, parsePullAll } from "./array-elements.ts";
import { parsePush } from "./push.ts";
import {
  parseCurrentDate,
  createMinOrMaxParser,
  parseSet,
  parseSetOnInsert,
  parseUnset,
} from "./set.ts";

/**
 * All update operators except $rename, which is handled separately because it involves two fields.
 */
export const updateOperators: ReadonlyMap<string, UpdateOperatorParser> = new Map([
  ["$addToSet", parseAddToSet],
  ["$bit", parseBit],
  ["$currentDate", parseCurrentDate],
  ["$inc", parseInc],
  ["$max", createMinOrMaxParser(1)],
  ["$min", createMinOrMaxParser(-1)],
  ["$mul", parseMul],
  ["$pop", parsePop],
  ["$pull", parsePull],
  ["$pullAll", parsePullAll],
  ["$push", parsePush],
  ["$set", parseSet],
  ["$setOnInsert", parseSetOnInsert],
  ["$unset", parseUnset],
]);
