/**
 * Serves the console's static files from one flat folder. They need no login.
 *
 *   /console/, /console/PAGE   index.html, which the browser revalidates each time
 *   /console/NAME.js           immutable, because the name contains a hash of the content
 *   /, /console                redirects, relative because a proxy may have added a prefix
 *
 * NAME.br or NAME.gz is sent instead of NAME if the client accepts the encoding. Files are read on
 * each request, so a new build needs no restart.
 */
import { hash } from "node:crypto";
import { extname, join } from "node:path";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { CronosError } from "../../../base/errors.ts";
import type { Disk } from "../../../ports/disk.ts";
import { readWholeFile } from "../../../ports/whole-file.ts";
import { acceptsEncoding } from "../accepts-encoding.ts";
import type { WebSettings } from "./web-settings.ts";

const pageHeaders = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
    "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'self'",
  "referrer-policy": "no-referrer",
};

const immutable = "public, max-age=31536000, immutable";
const fileTypes: ReadonlyMap<string, readonly [type: string, caching: string]> = new Map([
  [".html", ["text/html; charset=utf-8", "no-cache"]],
  [".txt", ["text/plain; charset=utf-8", "no-cache"]],
  [".js", ["text/javascript; charset=utf-8", immutable]],
  [".css", ["text/css; charset=utf-8", immutable]],
  [".svg", ["image/svg+xml", immutable]],
]);

/** Content encodings and their file suffixes, from the best compression to none. */
const encodings = [
  ["br", ".br"],
  ["gzip", ".gz"],
  ["identity", ""],
] as const;

export function serveConsole(server: FastifyInstance, web: WebSettings, disk: Disk): void {
  const get = (url: string, answer: (request: FastifyRequest, reply: FastifyReply) => unknown) => {
    server.route({
      method: ["GET", "HEAD"],
      url,
      handler: async (request, reply) => {
        if (web.mode() === "off") reply.callNotFound();
        else await answer(request, reply);
        return reply;
      },
    });
  };
  get("/", ({ headers, originalUrl }, reply) => {
    if (headers.accept?.includes("text/html") !== true) return reply.callNotFound();
    // If the prefix has no trailing slash, the browser resolves a relative URL against the parent
    // path, so the redirect repeats the last segment.
    const [path = ""] = originalUrl.split("?", 1);
    const last = path.slice(path.lastIndexOf("/") + 1);
    return reply.redirect(last === "" ? "console/" : `./${last}/console/`);
  });
  get("/console", ({ url }, reply) => reply.redirect(`console/${/\?.*/.exec(url)?.[0] ?? ""}`));
  get("/console/:name", async (request, reply) => {
    const { name } = request.params as { readonly name: string };
    const file = /^[\w-]*$/.test(name) ? "index.html" : name;
    if (!/^\w[\w.-]{0,200}$/.test(file) || !fileTypes.has(extname(file)))
      return reply.callNotFound();
    if (web.folder === undefined) return reply.callNotFound();
    return sendFile({ disk, path: join(web.folder, file) }, request, reply);
  });
}

interface FileLocation {
  readonly disk: Disk;
  readonly path: string;
}

async function sendFile(
  { disk, path }: FileLocation,
  { headers, url }: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const [type, caching] = fileTypes.get(extname(path)) ?? [];
  for (const [encoding, ending] of encodings) {
    if (ending !== "" && !acceptsEncoding(headers, encoding)) continue;
    const bytes = await contentOf({ disk, path: path + ending });
    if (bytes === undefined) continue;
    const etag = `"${hash("sha256", bytes, "base64url").slice(0, 22)}"`;
    reply.headers({ ...pageHeaders, etag, "cache-control": caching, vary: "Accept-Encoding" });
    if (headers["if-none-match"]?.includes(etag) === true) return reply.code(304).send();
    if (ending !== "") reply.header("content-encoding", encoding);
    return reply.header("content-type", type).header("content-length", bytes.length).send(bytes);
  }
  const advice = path.endsWith("index.html") ? "run npm run build" : "load the page again";
  throw new CronosError("NOT_FOUND", `The console has no file for ${url.split("?", 1)}: ${advice}`);
}

/** Returns the file's content, or undefined if the file does not exist. */
async function contentOf({ disk, path }: FileLocation): Promise<Buffer | undefined> {
  if (!(await disk.exists(path))) return undefined;
  return readWholeFile(disk, path);
}
