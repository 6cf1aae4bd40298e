/** The arguments of the functions on keys, ordered maps and namespaces. */
import { mutationKinds } from "../../../models/zmap/mutations.ts";
import { keySelectors } from "../../../models/zmap/scan.ts";
import type { KeyScanOptions, KeysApi, KeySetOptions, KeysScope } from "../../keys/keys-api.ts";
import type { NamespacesApi } from "../../keys/namespaces-api.ts";
import type { ZMapApi, ZMapBounds, ZMapRange, ZMapScope } from "../../keys/zmap-api.ts";
import { atOnce, checkedBy, takes, takesMany } from "../check-calls.ts";
import type { Rows } from "../check-calls.ts";
import { bytes, fields, flag, int64, number, oneOf, onOff, optional } from "../../common/shape.ts";
import { recordOf, signal, text, textOrNumber, value } from "../../common/shape.ts";

const ofKey = takes({ key: bytes });
const ofField = takes({ key: bytes, field: bytes });

export const keyRows: Rows<KeysApi> & Rows<KeysScope> = {
  get: ofKey,
  set: takes({
    key: bytes,
    value,
    options: optional(
      fields<KeySetOptions>({
        ex: optional(number),
        px: optional(number),
        keepTtl: optional(flag),
        nx: optional(flag),
        xx: optional(flag),
        get: optional(flag),
      }),
    ),
  }),
  delete: takesMany(takes(), "keys", bytes),
  exists: takesMany(takes(), "keys", bytes),
  expire: takes({ key: bytes, ms: number }),
  ttl: ofKey,
  persist: ofKey,
  increment: takes({ key: bytes, by: optional(int64) }),
  type: ofKey,
  hash: {
    get: ofField,
    set: takes({ key: bytes, fields: recordOf(value) }),
    delete: takesMany(ofKey, "fields", bytes),
    getAll: ofKey,
    increment: takes({ key: bytes, field: bytes, by: optional(int64) }),
  },
  scan: atOnce(
    takes({
      options: optional(
        fields<KeyScanOptions>({
          match: optional(text),
          type: optional(oneOf(["string", "hash"])),
          after: optional(bytes),
        }),
      ),
    }),
  ),
};

export const checkedKeys = checkedBy<KeysApi>("keys", keyRows);

const bounds = { begin: optional(bytes), end: optional(bytes) };

function numberRows(shape: typeof int64) {
  const both = takes({ key: bytes, value: shape });
  return { get: ofKey, set: both, increment: takes({ key: bytes, delta: shape }) };
}

export const mapScopeRows: Rows<ZMapScope> = {
  get: ofKey,
  set: takes({ key: bytes, value }),
  delete: ofKey,
  deleteRange: takes({ bounds: fields<ZMapBounds>(bounds) }),
  range: takes({
    range: fields<ZMapRange>({ ...bounds, limit: optional(number), reverse: optional(onOff) }),
  }),
  key: takes({ key: bytes, selector: oneOf(keySelectors) }),
  // Its parameter is compared or added bit by bit: the text of a number would be a wrong one.
  mutate: takes({ key: bytes, kind: oneOf(mutationKinds), param: bytes }),
  i64: numberRows(int64),
  f64: numberRows(number),
  d128: numberRows(textOrNumber),
};

export const mapRows: Rows<ZMapApi> = {
  ...mapScopeRows,
  watch: takes({
    key: bytes,
    options: optional(fields<{ readonly signal?: AbortSignal }>({ signal: optional(signal) })),
  }),
};

export const checkedZMap = checkedBy<ZMapApi>("zmap()", mapRows);

const ofPath = takes({ path: text });

export const checkedNamespaces = checkedBy<NamespacesApi>("namespaces", {
  create: ofPath,
  exists: ofPath,
  list: takes({ path: optional(text) }),
  move: takes({ from: text, to: text }),
  remove: ofPath,
  purge: ofPath,
});
