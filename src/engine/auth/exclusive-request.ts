/**
 * The rights that BEGIN and BEGIN EXCLUSIVE need. While an exclusive transaction is open, all other
 * writes wait. So the command is in the category @dangerous, and `+begin` or `+@transaction` is not
 * enough.
 */
import type { AccessRequest } from "./access-request.ts";

export const beginRequest: AccessRequest = {
  command: "begin",
  categories: ["transaction", "fast"],
  keys: [],
  reads: false,
  writes: false,
  channels: [],
  arePatterns: false,
  namespaces: [],
};

export const exclusiveRequest: AccessRequest = {
  ...beginRequest,
  command: "begin|exclusive",
  categories: ["dangerous"],
  needsOwnRule: true,
  formOf: beginRequest,
};
