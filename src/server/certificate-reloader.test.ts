import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CertificateAuthority, writePemFiles } from "../../test/support/certificates.ts";
import type { IssuedCertificate } from "../../test/support/certificates.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { CertificateReloader } from "./certificate-reloader.ts";

const start = Date.UTC(2030, 0, 1);
const minute = 60_000;
const day = 86_400_000;
const authority = new CertificateAuthority();

/** Creates a certificate that is valid for this many days from the clock's start. */
function issue(days: number): IssuedCertificate {
  return authority.issue({ from: start, to: start + days * day });
}

function serve(t: TestContext, issued: IssuedCertificate) {
  const clock = new SimulatedClock(start);
  const logged: string[] = [];
  const log = (_details: object, text: string): void => void logged.push(text);
  const files = writePemFiles(t, issued);
  const parts = { clock, log: { info: log, warn: log, error: log } };
  const certificate = new CertificateReloader({ ...files, isOnly: false }, parts);
  t.after(() => certificate.close());
  return {
    clock,
    certificate,
    replace(part: "cert" | "key", content: string): void {
      writeFileSync(files[part], content);
    },
    /** Returns the messages logged since the last call, without the path. */
    told: () => logged.splice(0).map((text) => text.replaceAll(files.cert, "FILE")),
  };
}

test("CertificateReloader notices new files, and keeps the old ones while one is missing", async (t) => {
  const { clock, certificate, replace, told } = serve(t, issue(90));
  const before = certificate.content;
  await clock.advance(10_000);
  assert.equal(certificate.content, before);
  const renewed = issue(180);
  replace("cert", renewed.cert);
  await clock.advance(30_000);
  assert.equal(certificate.content, before);
  const [line, ...more] = told();
  assert.match(line ?? "", /^The old certificate stays in use: Invalid tls-key /);
  assert.deepEqual(more, []);
  replace("key", renewed.key);
  await clock.advance(10_000);
  assert.equal(certificate.content.cert.toString(), renewed.cert);
  assert.equal(certificate.validTo, start + 180 * day);
  assert.deepEqual(told(), ["The certificate was reloaded: new connections use it"]);
});

test("CertificateReloader reads a pipe once", async (t) => {
  const files = writePemFiles(t, issue(90));
  const logged: string[] = [];
  const log = (_details: object, text: string): void => void logged.push(text);
  const clock = new SimulatedClock(start);
  const key = join(dirname(files.key), "pipe");
  execFileSync("mkfifo", [key]);
  spawn("sh", ["-c", 'cat "$0" > "$1"', files.key, key], { stdio: "ignore" });
  const parts = { clock, log: { info: log, warn: log, error: log } };
  const certificate = new CertificateReloader({ ...files, key, isOnly: false }, parts);
  await clock.advance(60_000);
  certificate.reload();
  assert.deepEqual(logged, ["The certificate is not in files: it is read only at startup"]);
  certificate.close();
});

test("CertificateReloader.reload() always reports its outcome", (t) => {
  const { certificate, replace, told } = serve(t, issue(90));
  certificate.reload();
  assert.deepEqual(told(), ["The certificate was reloaded: new connections use it"]);
  replace("cert", "");
  for (let times = 0; times < 2; times++) {
    assert.throws(() => certificate.reload(), { message: /^Invalid tls-cert .* is empty$/ });
  }
});

test("CertificateReloader.reload() switches to other files, unless they are invalid", (t) => {
  const { certificate } = serve(t, issue(90));
  const before = certificate.validTo;
  const files = writePemFiles(t, issue(200));
  assert.throws(() => certificate.reload({ ...files, key: files.cert }), /Invalid tls-key/);
  assert.throws(() => certificate.reload({ ...files, key: dirname(files.key) }), /regular files/);
  certificate.reload();
  assert.equal(certificate.validTo, before);
  certificate.reload(files);
  assert.ok(certificate.validTo > before);
});

const lives = [
  { days: 365, warnedAt: 351 },
  { days: 90, warnedAt: 76 },
  { days: 4, warnedAt: 3 },
] as const;
for (const { days, warnedAt } of lives) {
  test(`CertificateReloader warns once shortly before a validity of ${days} days ends`, async (t) => {
    const from = start - warnedAt * day + minute;
    const { clock, told } = serve(t, authority.issue({ from, to: from + days * day }));
    await clock.advance(minute);
    assert.deepEqual(told(), []);
    await clock.advance(minute);
    const end = new Date(from + days * day).toISOString();
    assert.deepEqual(told(), [`tls-cert FILE expires at ${end}: renew it`]);
  });
}

test("CertificateReloader reports its expiry", async (t) => {
  const { clock, told } = serve(t, authority.issue({ from: start - day, to: start + minute }));
  assert.match(told().join(), /^tls-cert FILE expires at 2030-01-01T00:01/);
  await clock.advance(2 * minute);
  assert.match(told().join(), /^tls-cert FILE has expired at [^,]*: clients reject it$/);
});

test("CertificateReloader warns at startup if it has expired or is not valid yet", (t) => {
  const over = authority.issue({ from: start - 2 * day, to: start - day });
  const early = authority.issue({ from: start + day, to: start + 9 * day });
  assert.match(serve(t, over).told().join(), /^tls-cert FILE has expired at 2029-12-31T/);
  assert.match(serve(t, early).told().join(), /^tls-cert FILE is not valid before 2030-01-02T/);
});
