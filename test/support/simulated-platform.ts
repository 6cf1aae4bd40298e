/**
 * Makes a process on Linux look like one on macOS or Windows: it gets the name of that system, and
 * calls fail that do not work there. Loaded with `--import`; see simulatedPlatform().
 */
import { once } from "node:events";
import fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
import net from "node:net";

type Call = (this: unknown, ...args: unknown[]) => unknown;

const platform = new URL(import.meta.url).searchParams.get("name");

/** The environment of such a process. Its children inherit it. */
export function simulatedPlatform(name: "darwin" | "win32"): Record<string, string> {
  return { NODE_OPTIONS: `--import=${import.meta.url}?name=${name}` };
}

function refuse(code: string, what: unknown): never {
  throw Object.assign(new Error(`${code} on ${platform}: ${String(what)}`), { code });
}

/** Lets `change` check or replace the arguments of a function. */
function intercept(owner: object, name: string, change: (args: unknown[]) => void): void {
  const functions = owner as Record<string, Call>;
  const real = functions[name] as Call;
  functions[name] = function (...args) {
    change(args);
    return real.apply(this, args);
  };
}

function checkOpen([path, flags]: unknown[]): void {
  if (Number(flags) & fs.constants.O_DSYNC) refuse("EINVAL", "O_DSYNC is not durable");
  if (String(path).startsWith("/proc/")) refuse("ENOENT", path);
  const isDirectory = fs.statSync(path as string, { throwIfNoEntry: false })?.isDirectory();
  if (platform === "win32" && isDirectory) refuse("EPERM", path);
}

/** Named pipes become abstract sockets. */
function socketPath(path: string): string {
  const isPipe = path.startsWith("\\\\.\\pipe\\");
  const isUnixPath = Buffer.byteLength(path) < 104 && !/^(?:\/proc|\0)/.test(path);
  if (platform === "win32" ? !isPipe : !isUnixPath) refuse("EINVAL", path);
  return isPipe ? `\0${path}` : path;
}

function checkSocket(args: unknown[]): void {
  const [first] = args;
  const { path } = Object(first) as { path?: unknown };
  if (typeof first === "string") args[0] = socketPath(first);
  else if (typeof path === "string") args[0] = { ...(first as object), path: socketPath(path) };
}

/** Node calls this on Windows for a socket that another process sends; Linux's build lacks it. */
async function addWindowsSocketMethod(): Promise<void> {
  const server = net.createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const prototype = Object.getPrototypeOf(Reflect.get(server, "_handle")) as object;
  Object.assign(prototype, { setSimultaneousAccepts() {} });
  server.close();
}

if (platform !== null) {
  // Both forms of the package load the native build for the real system first.
  createRequire(import.meta.url)("lmdb");
  await import("lmdb");
  await addWindowsSocketMethod();
  Object.defineProperty(process, "platform", { value: platform });
  intercept(fs, "open", checkOpen);
  intercept(fs, "openSync", checkOpen);
  intercept(fs.promises, "open", checkOpen);
  intercept(net, "connect", checkSocket);
  intercept(net.Server.prototype, "listen", checkSocket);
  syncBuiltinESMExports();
}
