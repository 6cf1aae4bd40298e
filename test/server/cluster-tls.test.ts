/** Tests a node whose NATS servers require TLS and a client certificate. */
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { CertificateAuthority, writePemFiles } from "../support/certificates.ts";
import { longTimeoutOptions, longLeaseFlags } from "../support/cluster-deadlines.ts";
import { openNatsAccount } from "../support/nats-account.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import { ephemeralPortFlags } from "../support/node-process.ts";
import { requireServer } from "../support/real-server.ts";
import { runCommand, ServerProcess } from "../support/server-process.ts";

test("a node presents its certificate to NATS and rejects untrusted servers", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const authority = new CertificateAuthority();
  const files = writePemFiles(t, { ...authority.issue(), ca: authority.cert });
  const own = writePemFiles(t, {
    ...authority.issue(),
    strange: new CertificateAuthority("Other").cert,
  });
  const nats = await NatsCluster.start(program, { access: files });
  t.after(() => nats.stop());
  const dataDir = join(dirname(own.cert), "data");
  const servers = nats.addresses.map((address) => `tls://${address}`).join(",");
  const flags = ["--cluster", servers, "--node-id", "n1", ...longLeaseFlags];
  const certificate = ["--cluster-tls-cert", own.cert, "--cluster-tls-key", own.key];
  const whole = [...flags, "--cluster-tls-ca", files.ca, ...certificate];

  const refusals = [
    [[...flags, ...certificate], 3, /unable to verify .* with --cluster-tls-ca$/m],
    [[...flags, ...certificate, "--cluster-tls-ca", own.strange], 3, /certificate/],
    [[...flags, "--cluster-tls-ca", files.ca], 3, /name it with --cluster-tls-cert/],
    [[...whole, "--cluster-tls-key", files.key], 2, /cluster-tls-key .* is not the key of/],
  ] as const;
  for (const [given, code, expected] of refusals) {
    const refused = await runCommand([
      "serve",
      "--data-dir",
      dataDir,
      ...ephemeralPortFlags,
      ...given,
    ]);
    assert.match(refused.stderr, expected);
    assert.equal(refused.code, code, refused.stderr);
  }

  const node = await ServerProcess.start(dataDir, whole);
  t.after(() => node.stop("SIGKILL"));
  // The node is ready while still a follower, but becoming the leader closes its connections.
  await node.logged("Node is leading", "ever");
  const answer = await fetch(node.url("/api/v1/stats"));
  assert.equal(answer.status, 200);
  const end = await node.stop();
  assert.equal(end.code, 0, end.stderr);
  assert.doesNotMatch(end.stderr, /cannot be reached/);
});

test("connectNatsCluster() does not fall back to plain text when TLS is requested", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nats = await openNatsAccount(program);
  t.after(() => nats.stop());
  const [address = ""] = nats.addresses;
  await assert.rejects(
    connectNatsCluster([`tls://${address}`], longTimeoutOptions),
    /does not support 'tls'/,
  );
  await assert.rejects(
    connectNatsCluster([address], { ...longTimeoutOptions, tls: {} }),
    /does not support 'tls'/,
  );
});
