/**
 * The permissions that BEGIN and BEGIN EXCLUSIVE require. An exclusive transaction blocks all other
 * writes, so it is in the category @dangerous, and `+begin` or `+@transaction` is not enough.
 */
import type { AccessRequest } from "./access-request.ts";
import { commandAccessRequest } from "./access-request.ts";

export const beginAccessRequest = commandAccessRequest("begin", ["transaction", "fast"]);

export const beginExclusiveAccessRequest: AccessRequest = {
  ...beginAccessRequest,
  command: "begin|exclusive",
  categories: ["dangerous"],
  needsOwnRule: true,
  formOf: beginAccessRequest,
};
