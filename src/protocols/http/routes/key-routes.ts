/** The route that lists keys by prefix. Values are read and written through command-routes.ts. */
import { isUtf8 } from "node:buffer";
import { keyToBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { keyTypeNames } from "../../../models/keys/key-types.ts";
import { requireMonitor } from "../monitor/monitor-of.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import { afterPageTokenSchema, pageLimitSchema, nextPageTokenSchema } from "./event-routes.ts";

const ListedKey = objectSchema(
  {
    key: optionalSchema(stringSchema({ description: "If it is UTF-8" })),
    keyBase64: optionalSchema(stringSchema({ description: "If it is not" })),
    type: enumSchema(keyTypeNames),
    size: integerSchema({ description: "Bytes of a string; otherwise the number of elements" }),
    expiresAt: optionalSchema(integerSchema()),
  },
  { title: "ListedKey" },
);

const listKeys = defineRoute({
  method: "GET",
  path: "/api/v1/keys",
  summary: "Keys with a prefix and the levels below it, in byte order; scans for at most 200 ms",
  query: objectSchema({
    prefix: optionalSchema(stringSchema()),
    separator: optionalSchema(
      stringSchema({ description: "Separator between levels; default: none" }),
    ),
    limit: optionalSchema(pageLimitSchema),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page of what the user may read",
      objectSchema({
        levels: arraySchema(stringSchema(), {
          description: "Prefixes up to and including the next separator",
        }),
        items: arraySchema(ListedKey, { description: "Keys without a further separator" }),
        next: optionalSchema(nextPageTokenSchema),
        before: optionalSchema(
          stringSchema({ description: "If nothing has the prefix: the key before it" }),
        ),
        behind: optionalSchema(stringSchema({ description: "And the key after it" })),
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
