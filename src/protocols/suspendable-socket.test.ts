import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { memoryEngine } from "../../test/support/memory-engine.ts";
import { closedReply, PipeClient } from "../../test/support/pipe-client.ts";
import { encodeRespRequest } from "../../test/support/resp-connection.ts";
import { untilEqual } from "../../test/support/until.ts";
import { RealClock } from "../ports/real-clock.ts";
import type { ClientSocket, PortOpener } from "./open-port.ts";
import { commandTable } from "./resp/commands.ts";
import { listenResp } from "./resp/listen.ts";

/**
 * Opens a port whose listener can be replaced, as in a handover. `admin` resumes before `client`.
 */
async function changingPort(t: TestContext) {
  const clock = new RealClock();
  const { engine } = await memoryEngine(clock);
  const admin = new PipeClient(1);
  const client = new PipeClient(1);
  const kept = new Set<ClientSocket>([admin.socket, client.socket]);
  const handover = {
    keeps: () => true,
    keep: async (socket: ClientSocket) => void kept.add(socket),
  };
  const listen = (meanwhile: string) => {
    const open: PortOpener = async (address, acceptor) => {
      acceptor.acceptRelayed(admin.socket);
      await admin.call(meanwhile);
      if (kept.delete(client.socket)) acceptor.acceptRelayed(client.socket);
      return { ...address, close: async () => {} };
    };
    const port = { host: "127.0.0.1", port: 1, openPort: Object.assign(open, { handover }) };
    const about = { nodeName: "n1", memoryBytes: () => 0, onFault: assert.ifError };
    return listenResp({ ...port, ...about, engine, clock, table: commandTable });
  };
  let listener = await listen("ACL SETUSER ann on nopass ~* +@all allnamespaces");
  t.after(() => listener.close().then(() => engine.close()));
  const handOver = async (meanwhile = "PING"): Promise<void> => {
    await listener.close();
    listener = await listen(meanwhile);
  };
  return { client, handOver };
}

test("a resumed connection keeps its user, namespace and settings", async (t) => {
  const { client, handOver } = await changingPort(t);
  await client.pipeline("HELLO 3 AUTH ann x SETNAME me", "NAMESPACE CREATE a", "NAMESPACE USE a");
  await client.pipeline("SELECT 3", "SET k 1", "SESSION.ATTRIBUTE SET limit 7");
  const reads = ["ACL WHOAMI", "CLIENT GETNAME", "GET k", "GET none", "SESSION.ATTRIBUTE LIST"];
  const before = await client.raw(...reads);
  await handOver();
  assert.deepEqual(await client.raw(...reads), before);
  await handOver("ACL DELUSER ann");
  assert.equal(await client.call("GET k"), closedReply);
});

test("a resumed connection that has not logged in still needs to", async (t) => {
  const { client, handOver } = await changingPort(t);
  await client.pipeline("ACL SETUSER default >secret", "RESET");
  await handOver();
  assert.match(String(await client.call("GET k")), /^-NOAUTH/);
});

test("a request runs once, wherever a handover cuts it", async (t) => {
  const { client, handOver } = await changingPort(t);
  const bytes = Buffer.from(encodeRespRequest("INCRBY ké 1"), "latin1");
  const listeners = client.socket.listenerCount("close");
  for (let at = 1; at <= bytes.length; at++) {
    client.socket.push(bytes.subarray(0, at));
    await new Promise(setImmediate);
    await handOver();
    client.socket.push(bytes.subarray(at));
    await untilEqual(() => client.pushes.slice(at - 1), [String(at)]);
  }
  assert.equal(client.socket.listenerCount("close"), listeners);
});

const stateful = ["MULTI", "BEGIN", "WATCH k", "SUBSCRIBE c", "CLIENT TRACKING ON", "MONITOR"];
for (const command of stateful) {
  test(`a handover closes the connection after ${command}`, async (t) => {
    const { client, handOver } = await changingPort(t);
    await client.call(command);
    await handOver();
    assert.ok(client.isClosed);
  });
}
