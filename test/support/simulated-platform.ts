/**
 * Makes a Linux process behave as on macOS or Windows: it changes process.platform and fails the
 * calls that do not work on that system. It is loaded with `--import`; see simulatedPlatform().
 */
import { once } from "node:events";
import fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
import net from "node:net";

type Call = (this: unknown, ...args: unknown[]) => unknown;

const platform = new URL(import.meta.url).searchParams.get("name");

/** Returns environment variables that simulate the platform in a process and its children. */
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

/** Validates a socket path for the platform, and maps named pipes to abstract sockets. */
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

/** Stubs a Windows-only method that Node calls on sockets received from another process. */
async function addWindowsSocketMethod(): Promise<void> {
  const server = net.createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const prototype = Object.getPrototypeOf(Reflect.get(server, "_handle")) as object;
  Object.assign(prototype, { setSimultaneousAccepts() {} });
  server.close();
}

if (platform !== null) {
  // Load LMDB's native build, as CommonJS and as an ES module, before the platform changes.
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
