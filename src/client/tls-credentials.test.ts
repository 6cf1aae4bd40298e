import { Client, connectivityState } from "@grpc/grpc-js";
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CertificateAuthority } from "../../test/support/certificates.ts";
import { FakeEncodedEvents } from "../../test/support/fake-encoded-events.ts";
import { untilEqual } from "../../test/support/until.ts";
import { RealClock } from "../ports/real-clock.ts";
import { listenGrpc } from "../protocols/grpc/listen.ts";
import type { ListenerTlsSettings } from "../protocols/tls-detecting-port.ts";
import { connect } from "./connect.ts";
import type { ConnectOptions } from "./connect.ts";

const authority = new CertificateAuthority();
const stranger = new CertificateAuthority("Somebody else");
const own = authority.issue();
const { cert: ca } = authority;

type Tls = NonNullable<ConnectOptions["tls"]>;

interface Served {
  readonly cert: string;
  readonly key: string;
  readonly ca?: string;
}

async function serve(t: TestContext, served: Served | undefined): Promise<string> {
  const events = new FakeEncodedEvents();
  const parts = Object.entries(served ?? {}).map(([name, text]) => [name, Buffer.from(text)]);
  const content = Object.fromEntries(parts) as ListenerTlsSettings["content"];
  const listener = await listenGrpc({
    engine: { events, encoded: events },
    address: "127.0.0.1:0",
    clock: new RealClock(),
    tls: served && { content, isOnly: false },
  });
  t.after(() => listener.close());
  return listener.address.replace("127.0.0.1", "localhost");
}

/**
 * connect() reports a failed handshake at its deadline. Here the deadline comes when the handshake
 * has failed, however long that takes.
 */
function failedConnect(t: TestContext, address: string, tls: Tls): Promise<unknown> {
  type Callback = (error: Error) => void;
  t.mock.method(Client.prototype, "waitForReady", function (this: Client, _: Date, end: Callback) {
    const state = () => this.getChannel().getConnectivityState(true);
    untilEqual(state, connectivityState.TRANSIENT_FAILURE).then(() => end(new Error("Late")), end);
  });
  return connect(address, { tls, timeoutMs: 0 });
}

const taken: readonly (readonly [string, Served, ConnectOptions["tls"]])[] = [
  ["the server's authority", own, { ca }],
  ["bytes of it", own, { ca: Buffer.from(ca) }],
  ["another name", authority.issue({ hosts: ["db.example"] }), { ca, servername: "db.example" }],
  ["a certificate of its own", { ...own, ca }, { ca, ...authority.issue() }],
  ["no TLS", own, false],
];
for (const [name, served, tls = false] of taken) {
  test(`connect() reaches a server that has TLS with ${name}`, async (t) => {
    const database = await connect(await serve(t, served), { tls });
    assert.deepEqual(await database.events.listTopics(), []);
    await database.close();
  });
}

test("connect() reaches an IP address with TLS, without a warning", async (t) => {
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", note);
  t.after(() => process.off("warning", note));
  const at = async (hosts: readonly string[]): Promise<string> => {
    return (await serve(t, authority.issue({ hosts }))).replace("localhost", "127.0.0.1");
  };
  const database = await connect(await at(["127.0.0.1"]), { tls: { ca } });
  assert.deepEqual(await database.events.listTopics(), []);
  await database.close();
  const other = failedConnect(t, await at(["localhost"]), { ca });
  await assert.rejects(other, /for other hosts/);
  assert.deepEqual(warnings, []);
});

const expired = authority.issue({ to: Date.now() - 60_000 });
const later = authority.issue({ from: Date.now() + 3_600_000 });
const elsewhere = authority.issue({ hosts: ["db.example"] });
const refused: readonly (readonly [string, Served | undefined, ConnectOptions["tls"], RegExp])[] = [
  ["an unknown authority", own, true, /signed by an unknown authority.* tls\.ca$/],
  ["another authority", own, { ca: stranger.cert }, /signed by an unknown authority.* tls\.ca$/],
  ["an expired certificate", expired, { ca }, /has expired$/],
  ["a certificate of tomorrow", later, { ca }, /not valid yet$/],
  ["the certificate of another host", elsewhere, { ca }, /for other hosts: .*tls\.servername$/],
  ["no TLS", undefined, { ca }, /does not use TLS: .*--tls-cert$/],
  ["authorities for clients", { ...own, ca }, { ca }, /--tls-ca\): pass tls\.cert and tls\.key$/],
  ["other ones", { ...own, ca }, { ca, ...stranger.issue() }, /tls\.cert is not signed by /],
];
for (const [name, served, tls = false, message] of refused) {
  test(`connect() explains why it cannot reach a server with ${name}`, async (t) => {
    const connecting = failedConnect(t, await serve(t, served), tls);
    await assert.rejects(connecting, { code: "UNAVAILABLE", message });
  });
}

const invalid: readonly (readonly [string, unknown, RegExp])[] = [
  ["a path", { ca: "/etc/ca.pem" }, /options\.tls.*PEM/],
  ["a certificate without its key", { cert: own.cert }, /options\.tls: it needs both cert and key/],
  ["the key of another", { cert: own.cert, key: stranger.issue().key }, /options\.tls: .*mismatch/],
  ["an unknown name", { CA: ca }, /options\.tls\.CA .* did you mean ca\?/],
  ["a text", "yes", /options\.tls "yes": expected true or an object with ca/],
];
for (const [name, tls, message] of invalid) {
  test(`connect() refuses ${name} as TLS`, async () => {
    const connecting = Reflect.apply(connect, undefined, ["localhost:1", { tls }]);
    await assert.rejects(connecting, { code: "INVALID_ARGUMENT", message });
  });
}
