/** Requests /health/ready from a server on this machine. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import { CronosError, toCronosError } from "../base/errors.ts";
import { formatListenAddress } from "../server/config/listen-address.ts";
import type { ListenAddress } from "../server/config/listen-address.ts";

const TIMEOUT_MS = 4_000;
const BODY_CHARS_MAX = 500;
const loopbackOf: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };

/** Paths of PEM files. */
export interface ClientCertificateFiles {
  readonly cert: string | undefined;
  readonly key: string | undefined;
}

/** Rejects with the reason unless the server is ready. */
export async function checkReadiness(
  listening: ListenAddress | "off",
  { cert, key }: ClientCertificateFiles,
): Promise<void> {
  if (listening === "off") {
    throw new CronosError("INVALID_ARGUMENT", "Cannot check the server: --http-addr is off");
  }
  const address = { ...listening, host: loopbackOf[listening.host] ?? listening.host };
  const server = `The server at ${formatListenAddress(address)}`;
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const request = { ...address, path: "/health/ready", agent: false, signal };
  const failed = (advice: string) => (error: unknown) => {
    const { message } = toCronosError(error);
    const reason = signal.aborted ? `no response in ${TIMEOUT_MS} ms` : message;
    throw new CronosError("UNAVAILABLE", `${server} cannot be reached: ${reason.trim()}${advice}`);
  };
  let response = await responseTo(http.get(request)).catch(failed(""));
  // A server with --tls-only rejects plain HTTP with a 4xx status, so retry with TLS.
  if (response.status >= 400 && response.status < 500) {
    const identity = { cert: cert && readFileSync(cert), key: key && readFileSync(key) };
    // Skip verification: the certificate is for the server's public name, and the request contains
    // no secret.
    const secure = https.get({ ...request, ...identity, rejectUnauthorized: false });
    const advice = "; with --tls-ca, pass --client-cert and --client-key";
    response = await responseTo(secure).catch(failed(advice));
  }
  if (response.status === 200) return;
  throw new CronosError("UNAVAILABLE", `${server} returns ${response.status}: ${response.body}`);
}

async function responseTo(request: http.ClientRequest): Promise<{ status: number; body: string }> {
  const [response] = (await once(request, "response")) as [http.IncomingMessage];
  // Later request errors can be ignored here, because they also end the response stream.
  request.on("error", () => {});
  let body = "";
  for await (const chunk of response.setEncoding("utf8")) {
    body += chunk as string;
    if (body.length >= BODY_CHARS_MAX) break;
  }
  return { status: response.statusCode ?? 0, body: body.slice(0, BODY_CHARS_MAX).trim() };
}
