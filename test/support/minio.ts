/** Runs MinIO on loopback with an empty bucket, behind a proxy that injects a network's failures. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createServer, request } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "./real-server.ts";
import { until } from "./until.ts";

export const bucket = "backups";
export const credentials = { accessKeyId: "test-user", secretAccessKey: "test/secret+key" };

/** "cut" ends the connection within the body, and "lost" after the store has acted. */
export type StoreFault = "503" | "501" | "cut" | "lost" | "silent" | "page";

export interface Minio {
  /** The address of the proxy. */
  readonly endpoint: string;
  /** The variables with which a server finds the store, through the proxy or directly. */
  readonly environment: Readonly<Record<string, string>>;
  readonly directEndpoint: string;
  fault: (request: IncomingMessage) => StoreFault | undefined;
  requests: number;
  stop(): Promise<void>;
}

export async function startMinio(program: string): Promise<Minio> {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-minio-"));
  mkdirSync(join(folder, "data", bucket), { recursive: true });
  const port = await freePort();
  const env = {
    HOME: folder,
    MINIO_ROOT_USER: credentials.accessKeyId,
    MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
    MINIO_BROWSER: "off",
    MINIO_UPDATE: "off",
  };
  const flags = ["server", "--quiet", "--address", `127.0.0.1:${port}`, join(folder, "data")];
  const child = spawn(program, flags, { stdio: "ignore", env });
  const exited = once(child, "exit");
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);
  const proxy = createServer((incoming, response) => {
    minio.requests++;
    relay(incoming, response, { port, fault: minio.fault(incoming) });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const endpoint = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const minio: Minio = {
    endpoint,
    directEndpoint: `http://127.0.0.1:${port}`,
    environment: {
      AWS_ENDPOINT_URL: endpoint,
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    },
    fault: () => undefined,
    requests: 0,
    async stop() {
      proxy.close().closeAllConnections();
      kill();
      await exited;
      process.off("exit", kill);
      rmSync(folder, { recursive: true, force: true });
    },
  };
  const health = `${minio.directEndpoint}/minio/health/cluster`;
  await until(() =>
    fetch(health).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  return minio;
}

function relay(
  incoming: IncomingMessage,
  response: ServerResponse,
  { port, fault }: { readonly port: number; readonly fault: StoreFault | undefined },
): void {
  const { method, url: path, headers, socket } = incoming;
  if (fault === "silent") return;
  if (fault === "page") return void response.end("<html>Welcome to this network</html>");
  if (fault === "503" || fault === "501") {
    const code = fault === "503" ? "SlowDown" : "NotImplemented";
    const reply = () =>
      response.writeHead(Number(fault)).end(`<Error><Code>${code}</Code></Error>`);
    return void incoming.resume().on("end", reply);
  }
  // A pool would pass a connection that MinIO is closing to the request of another client.
  const target = { host: "127.0.0.1", port, method, path, headers, agent: false };
  const outgoing = request(target, (reply) => {
    if (fault === "lost") return void reply.resume().on("end", () => socket.destroy());
    response.writeHead(reply.statusCode ?? 502, reply.headers);
    if (fault === "cut") reply.once("data", (bytes) => response.write(half(bytes), cut));
    else reply.pipe(response);
    if (fault === "cut") reply.on("end", () => void (reply.readableDidRead || cut()));
  });
  function cut(): void {
    socket.destroy();
    outgoing.destroy();
  }
  outgoing.on("error", () => socket.destroy());
  incoming.on("error", () => outgoing.destroy());
  if (fault === "cut" && method === "PUT")
    incoming.once("data", (bytes) => outgoing.write(half(bytes), cut));
  else incoming.pipe(outgoing);
}

function half(bytes: Buffer): Buffer {
  return bytes.subarray(0, bytes.length >> 1);
}
