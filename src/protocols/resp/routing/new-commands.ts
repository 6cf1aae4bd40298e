/**
 * Prevents forwarding a command to a node whose software version is too old to know it. Version
 * 0.1.0 stops replying to the client after such a command.
 */
import type { Capability } from "../../../base/capabilities.ts";
import type { ShardLinkManager } from "../../../cluster/shard-link-manager.ts";
import type { ParsedCommand } from "../command.ts";
import { scheduleCommandOperations } from "../schedule-permissions.ts";
import { runCommands } from "../workflows/workflow-command-names.ts";

const collectionGroups = new Set([
  "list",
  "set",
  "sorted-set",
  "stream",
  "hyperloglog",
  "scripting",
]);
const collectionNames = new Set(
  "swapdb sort sort_ro dump restore EVENT.PROGRESS EVENT.RESULT BUCKET.DIVIDE".split(" "),
);

/** Throws during a rolling upgrade if an older node may not know the command. */
export function checkAllNodesSupportCommand(links: ShardLinkManager, command: ParsedCommand): void {
  const needed = capabilityOf(command);
  if (needed === undefined || links.supports(needed)) return;
  links.requireSupport(needed, `run ${String(command.name).toUpperCase()}`);
}

function capabilityOf({ spec, name }: ParsedCommand): Capability | undefined {
  if (runCommands.has(spec.name)) return "workflowRuns";
  if (scheduleCommandOperations.has(spec.name)) return "scheduleCommands";
  if (spec.name === "EVENT.BATCH") return "largeBatches";
  const isAlias =
    spec.alias !== undefined && String(name).toUpperCase() === spec.alias.toUpperCase();
  const isAdded = isAlias || collectionGroups.has(spec.group) || collectionNames.has(spec.name);
  return isAdded ? "collectionCommands" : undefined;
}
