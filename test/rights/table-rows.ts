/** Maps a request in any protocol to its row in the engine's operation table. */
import { eventOperations } from "../../src/engine/operations/event-operations.ts";
import type { OperationDefinition } from "../../src/engine/operations/operation.ts";
import { operationsByName } from "../../src/engine/operations/table.ts";
import { operationOfRpc } from "../../src/protocols/grpc/messages/rpc-operations.ts";
import { routes } from "../../src/protocols/http/routes.ts";
import type { CommandCall } from "../../src/protocols/mongo/command.ts";
import { mongoCommands } from "../../src/protocols/mongo/commands.ts";
import { CommandArguments } from "../../src/protocols/mongo/request/arguments.ts";
import { scheduleCommandOperations } from "../../src/protocols/resp/schedule-permissions.ts";
import { documentOf } from "../support/documents-fixture.ts";
import type { ProtocolRequest } from "./requests.ts";

/** Returns the request's row, or undefined if it has none, as with RESP-only commands. */
export function operationForRequest(request: ProtocolRequest): OperationDefinition | undefined {
  const row = candidateOf(request);
  return row?.rule === undefined ? undefined : (row as OperationDefinition);
}

function candidateOf(request: ProtocolRequest): Partial<OperationDefinition> | undefined {
  const { name } = request;
  switch (request.kind) {
    case "RESP command": {
      const operation = scheduleCommandOperations.get(name.toUpperCase());
      if (operation !== undefined) return eventOperations[operation];
      const command = name.toLowerCase().replace(" ", "|");
      return [...operationsByName.values()].find(({ rule }) => rule.command === command);
    }
    case "HTTP route":
      return routes.find(({ method, path }) => `${method} ${path}` === name)?.operation;
    case "rpc": {
      if (name.startsWith("grpc.")) return undefined;
      const isAck = Reflect.get(request.message, "operation") === "events.ack";
      const rpc = name.slice(name.lastIndexOf(".") + 1);
      return isAck ? eventOperations.settleEncoded : operationOfRpc(rpc, request.message);
    }
    case "operation of DataService":
      return operationsByName.get(name);
    case "MongoDB command": {
      const decode = mongoCommands.find(name)?.operations;
      if (typeof decode !== "function") return undefined;
      const command = documentOf({ ...request.command });
      const args = CommandArguments.nested(command, request.database ?? "db");
      return decode({ args } as CommandCall)[0]?.operation;
    }
    case "InfluxQL statement":
      return undefined;
  }
}
