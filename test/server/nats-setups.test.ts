/** Tests various NATS server setups end to end, from a node's settings to a stored message. */
import assert from "node:assert/strict";
import { networkInterfaces } from "node:os";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { inspect } from "node:util";
import { must } from "../../src/base/assert.ts";
import type { BrokerReport } from "../../src/cluster/broker-report.ts";
import { connectNode } from "../../src/cluster/connect-node.ts";
import { clusterJoinOptions } from "../../src/server/cluster-join-options.ts";
import { readSettings } from "../../src/server/config/read-settings.ts";
import { buildServerConfig } from "../../src/server/config/server-config.ts";
import { CertificateAuthority, writePemFiles } from "../support/certificates.ts";
import { longTimeoutOptions } from "../support/cluster-deadlines.ts";
import { natsVersion } from "../support/nats-cluster.ts";
import { operatorSetup, userKey } from "../support/nats-keys.ts";
import { startBroker } from "../support/one-broker.ts";
import { requireServer } from "../support/real-server.ts";

type Flags = Readonly<Record<string, string>>;

async function store(given: Flags): Promise<BrokerReport> {
  const flags = {
    "node-id": "n1",
    "cluster-timeout": `${longTimeoutOptions.timeoutMs}ms`,
    ...given,
  };
  const config = buildServerConfig(readSettings({ flags, environment: {} }).values);
  const connection = await connectNode(clusterJoinOptions(config, must(config.cluster)));
  try {
    for (const stream of [connection.log, connection.leases]) {
      const next = (await stream.state()).lastSequence + 1;
      assert.deepEqual(await stream.publish(next, 0, Buffer.from("data")), { kind: "stored" });
    }
    const report = await connection.report();
    assert.ok(report.servers[0]?.says, report.servers[0]?.problem);
    return report;
  } finally {
    await connection.close();
  }
}

async function refusesLogin(flags: Flags, secret: string): Promise<void> {
  await assert.rejects(store(flags), (error) => {
    assert.match(String(error), /Authorization Violation.*--cluster-creds/);
    return !inspect(error, { depth: 9 }).includes(secret);
  });
}

/** Returns the `tls` block of a server with a certificate for `host`, and the flag to trust it. */
function tlsFor(t: TestContext, host: string, more = "") {
  const authority = new CertificateAuthority();
  // Add a DNS name, or verification would fall back to the common name "localhost".
  const hosts = [host, "nats.invalid"];
  const files = writePemFiles(t, { ...authority.issue({ hosts }), ca: authority.cert });
  const settings = `tls { cert_file: "${files.cert}", key_file: "${files.key}", timeout: 9${more}}`;
  return { settings, trust: { "cluster-tls-ca": files.ca } };
}

function setupTest(name: string, run: (t: TestContext, program: string) => Promise<void>): void {
  test(`a node works with ${name}`, async (t) => {
    const program = requireServer(t, "nats-server");
    if (program !== undefined) await run(t, program);
  });
}

setupTest("a token", async (t, program) => {
  const settings = 'authorization { token: "hush/1" }';
  const { address } = await startBroker(t, { program, settings });
  const report = await store({ cluster: `nats://hush%2F1@${address}` });
  assert.doesNotMatch(JSON.stringify(report), /hush/);
  await refusesLogin({ cluster: `nats://hush2@${address}` }, "hush");
});

setupTest("an nkey", async (t, program) => {
  const own = userKey();
  const other = userKey();
  const settings = `authorization { users: [{ nkey: ${own.publicKey} }] }`;
  const { address: cluster } = await startBroker(t, { program, settings });
  const files = writePemFiles(t, { own: `${own.seed}\n`, other: other.seed });
  await store({ cluster, "cluster-nkey": files.own });
  await refusesLogin({ cluster, "cluster-nkey": files.other }, other.seed);
});

setupTest("a creds file", async (t, program) => {
  const { settings, creds } = operatorSetup();
  const { address: cluster } = await startBroker(t, { program, settings });
  const files = writePemFiles(t, { creds, other: operatorSetup().creds });
  await store({ cluster, "cluster-creds": files.creds });
  await refusesLogin({ cluster, "cluster-creds": files.other }, "eyJ");
});

setupTest("a certificate for an IP address, but not for another one", async (t, program) => {
  const right = tlsFor(t, "127.0.0.1");
  const wrong = tlsFor(t, "127.0.0.2");
  const broker = await startBroker(t, { program, settings: right.settings });
  const cluster = `tls://${broker.address}`;
  await store({ cluster, ...right.trust });
  const first = store({ cluster, ...right.trust, "cluster-tls-first": "true" });
  await assert.rejects(first, /--cluster-tls-first needs servers with `handshake_first`/);
  await broker.reload(wrong.settings);
  const expected = /certificate of 127\.0\.0\.1 is not for this address, but for .*127\.0\.0\.2/;
  await assert.rejects(store({ cluster, ...wrong.trust }), expected);
});

setupTest("an IPv6 address", async (t, program) => {
  const addresses = Object.values(networkInterfaces()).flat();
  if (!addresses.some((each) => each?.address === "::1")) return t.skip("There is no IPv6");
  const { settings, trust } = tlsFor(t, "::1");
  const { address } = await startBroker(t, { program, settings, host: "[::1]" });
  await store({ cluster: `tls://${address}`, ...trust });
});

setupTest("handshake_first", async (t, program) => {
  if ((await natsVersion(program)).startsWith("2.9.")) return t.skip("It needs nats-server 2.10");
  const { settings, trust } = tlsFor(t, "127.0.0.1", ", handshake_first: true");
  const { address } = await startBroker(t, { program, settings });
  const flags = { cluster: `tls://${address}`, ...trust };
  await store({ ...flags, "cluster-tls-first": "true" });
  await assert.rejects(store({ ...flags, "cluster-timeout": "1s" }), /add --cluster-tls-first/);
});

setupTest("an account that has max_bytes_required", async (t, program) => {
  const account = (name: string, limits: string): string => {
    return `${name}: { jetstream: { ${limits} }, users: [{ user: ${name}, password: p }] }`;
  };
  const strict = account("strict", "max_file: 200MB, max_bytes_required: true");
  const settings = `accounts { ${strict}, ${account("free", "max_file: 200MB")} }`;
  const { address } = await startBroker(t, { program, settings });
  const limitsOf = ({ streams }: BrokerReport) => streams.map(({ bytesMax }) => bytesMax);
  assert.deepEqual(limitsOf(await store({ cluster: `free:p@${address}` })), [undefined, undefined]);

  const cluster = `strict:p@${address}`;
  await assert.rejects(store({ cluster }), /lower --cluster-max-bytes/);
  const created = await store({ cluster, "cluster-max-bytes": "64MB" });
  assert.deepEqual(limitsOf(created), [64 * 2 ** 20, 16 * 2 ** 20]);
  assert.ok(created.findings.some(({ kind }) => kind === "small log"));
  // Another node finds the streams, whatever its own setting is.
  assert.deepEqual(limitsOf(await store({ cluster })), limitsOf(created));
});
