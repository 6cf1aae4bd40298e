/** The route that lists keys by prefix. Values are read and written through command-routes.ts. */
import { isUtf8 } from "node:buffer";
import { keyToBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { keyTypeNames } from "../../../models/keys/key-types.ts";
import { requireMonitor } from "../monitor/monitor-of.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { array, integer, object, oneOf, optional, string } from "../schema.ts";
import { afterTokenSchema, pageLimitSchema, nextTokenSchema } from "./event-routes.ts";

const ListedKey = object(
  {
    key: optional(string({ description: "If it is UTF-8" })),
    keyBase64: optional(string({ description: "If it is not" })),
    type: oneOf(keyTypeNames),
    size: integer({ description: "Bytes of a string; otherwise the number of elements" }),
    expiresAt: optional(integer()),
  },
  { title: "ListedKey" },
);

const listKeys = defineRoute({
  method: "GET",
  path: "/api/v1/keys",
  summary: "Keys with a prefix and the levels below it, in byte order; scans for at most 200 ms",
  query: object({
    prefix: optional(string()),
    separator: optional(string({ description: "Separator between levels; default: none" })),
    limit: optional(pageLimitSchema),
    after: optional(afterTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page of what the user may read",
      object({
        levels: array(string(), { description: "Prefixes up to and including the next separator" }),
        items: array(ListedKey, { description: "Keys without a further separator" }),
        next: optional(nextTokenSchema),
        before: optional(string({ description: "If nothing has the prefix: the key before it" })),
        behind: optional(string({ description: "And the key after it" })),
      }),
    ),
  },
  async handle({ query }, backend) {
    const { levels, items, before, behind, ...rest } = await requireMonitor(backend).keys(query);
    return okResponse({
      levels: levels.map(textOf),
      items: items.map(({ key, ...facts }) => ({ ...keyFields(key), ...facts })),
      ...rest,
      before: before && textOf(before),
      behind: behind && textOf(behind),
    });
  },
});

export const keyRoutes = defineRouteGroup("Commands", { listKeys });

function keyFields(key: Key): object {
  const bytes = keyToBytes(key);
  return isUtf8(bytes) ? { key: String(bytes) } : { keyBase64: bytes.toString("base64") };
}

function textOf(key: Key): string {
  return String(keyToBytes(key));
}
