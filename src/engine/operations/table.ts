/** Combines the operation tables of all data models. */
import type { RequestedCommand } from "../auth/access-request.ts";
import { documentOperations } from "./document-operations.ts";
import { deliveryOperations, eventOperations } from "./event-operations.ts";
import { keyOperations, orderedMapOperations, namespaceOperations } from "./key-operations.ts";
import { flattenOperations } from "./operation.ts";
import type { OperationDefinition } from "./operation.ts";

/** All operations, keyed by names such as "keys.hash.get" and "events.pauseGroup". */
export const operationsByName: ReadonlyMap<string, OperationDefinition> = new Map(
  flattenOperations<OperationDefinition>({
    keys: keyOperations,
    zmap: orderedMapOperations,
    namespaces: namespaceOperations,
    bucket: documentOperations,
    events: eventOperations,
  }),
);

/** The ACL description of each operation, keyed by its lower-case command name. */
export const aclRulesByCommand: ReadonlyMap<string, RequestedCommand> = new Map(
  Array.from(operationsByName.values(), ({ rule }) => [rule.command, rule]),
);

/** The operations that have an `owner`, keyed by their upper-case command names. */
export const ownedOperationsByCommand: ReadonlyMap<string, OperationDefinition> = new Map(
  [...operationsByName.values(), ...Object.values(deliveryOperations)]
    .filter(({ owner }) => owner !== undefined)
    .map((operation) => [operation.rule.command.toUpperCase(), operation]),
);
