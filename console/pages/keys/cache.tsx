/** Shows and sets the maximum size and the eviction policy of the namespace's keys. */
import { callApi } from "../../api/call.ts";
import type { ApiResponse } from "../../api/call.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field, parseNumberField } from "../../parts/fields.tsx";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatBytes, plural } from "../../text/numbers.ts";

type Cache = ApiResponse<"getCache">;

const MB = 1024 * 1024;
const policies: readonly (readonly [Cache["policy"], string])[] = [
  ["noeviction", "Reject writes (noeviction)"],
  ["allkeys-lru", "Evict the least recently used keys (allkeys-lru)"],
  ["volatile-lru", "Evict the least recently used keys that expire (volatile-lru)"],
  ["volatile-ttl", "Evict the keys that expire first (volatile-ttl)"],
];

export function CacheSummary() {
  const cache = useApiPoll("getCache", {}).value;
  if (cache === undefined || (cache.maxBytes === 0 && !hasPermission("putCache"))) return null;
  const { maxBytes, usedBytes, policy, evictedKeys } = cache;
  return (
    <p>
      <span class="dim">
        {maxBytes === 0
          ? "Not a cache: keys are never evicted."
          : `Cache: ${formatBytes(usedBytes)} of ${formatBytes(maxBytes)} used, ${policy}, ` +
            `${plural(evictedKeys, "key")} evicted.`}
      </span>{" "}
      {hasPermission("putCache") && (
        <Button onClick={() => openDialog(<SetCache cache={cache} />)}>Cache settings…</Button>
      )}
    </p>
  );
}

function SetCache({ cache }: { readonly cache: Cache }) {
  const save = async (form: FormValueGetter): Promise<string> => {
    const maxBytes = Math.round((parseNumberField("Size", form("size")) ?? 0) * MB);
    const [policy = cache.policy] = policies.find(([each]) => each === form("policy")) ?? [];
    await callApi("putCache", { body: { maxBytes, policy } });
    return "Saved the cache settings";
  };
  return (
    <Dialog title="Cache settings" action="Save" onSubmit={save}>
      <Field
        label="Size in MB"
        name="size"
        initial={cache.maxBytes === 0 ? "" : String(cache.maxBytes / MB)}
        hint="Leave empty for no limit. Evicted keys are deleted for good."
      />
      <Field label="When it is full" name="policy" initial={cache.policy} options={policies} />
    </Dialog>
  );
}
