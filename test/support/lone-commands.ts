/** Runs RESP commands on an engine without a connection, as the HTTP interface does. */
import type { Engine } from "../../src/engine/engine.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { ConnectionlessCommandRunner } from "../../src/protocols/resp/connectionless-command-runner.ts";

export function createCommandRunner(engine: Engine): ConnectionlessCommandRunner {
  return new ConnectionlessCommandRunner({
    engine,
    clock: new RealClock(),
    table: commandTable,
    nodeName: "test",
    memoryBytes: () => 0,
    onFault: (fault) => {
      throw fault;
    },
  });
}
