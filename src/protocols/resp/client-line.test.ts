import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeClient } from "../../../test/support/fake-client.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { ClientRegistry } from "../clients.ts";
import { parseClientFilter } from "./client-filters.ts";
import { formatClientInfo, formatMinimalClientInfo } from "./client-line.ts";

test("formatClientInfo() has Redis' fields, and names without spaces", () => {
  const clients = new ClientRegistry(new RealClock());
  const client = fakeClient(clients, { consumes: [{ topic: "a b", group: "g" }, { topic: "c" }] });
  assert.equal(
    formatClientInfo(client, true),
    "id=1 addr=127.0.0.1:1 laddr=127.0.0.1:2 fd=1 name= age=2 idle=0 flags=b db=0 sub=0 psub=0 " +
      "ssub=0 multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 " +
      "omem=0 tot-mem=0 events=r " +
      "cmd=GET:/query user=bob redir=-1 resp=0 lib-name= lib-ver= watch=0 namespace= tx-age=-1 " +
      "tx=none protocol=http topics=a%20b,c groups=g",
  );
  assert.match(formatClientInfo(client, false), / flags=N /);
  const names = (line: string) => line.split(" ").map((field) => field.replace(/=.*/, ""));
  const unknown = names(formatMinimalClientInfo("HTTP or gRPC", "bob"));
  const known = names(formatClientInfo(client, true)).slice(0, unknown.length - 1);
  assert.deepEqual(unknown, [...known, "protocol"]);
});

test("parseClientFilter() finds clients by each filter keyword", () => {
  const clients = new ClientRegistry(new RealClock());
  const client = fakeClient(clients, { consumes: [{ topic: "jobs", group: "g" }] });
  const cases = {
    id: ["1", "2"],
    type: ["normal", "pubsub"],
    user: ["bob", "eve"],
    addr: ["127.0.0.1:1", "127.0.0.1:2"],
    laddr: ["127.0.0.1:2", "127.0.0.1:1"],
    maxage: ["2", "3"],
    protocol: ["HTTP", "grpc"],
    topic: ["jobs", "job"],
    group: ["g", "h"],
  };
  for (const [word, [good = "", bad = ""]] of Object.entries(cases)) {
    assert.equal(parseClientFilter(word, good)(client), true, word);
    assert.equal(parseClientFilter(word.toUpperCase(), bad)(client), false, word);
  }
  assert.throws(() => parseClientFilter("protocol", "smtp"), /Unknown protocol/);
  assert.throws(() => parseClientFilter("shoe", "1"), /syntax error/);
});
