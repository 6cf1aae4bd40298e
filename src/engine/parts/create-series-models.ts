/** Opens the time series of a shard with the engine's settings. */
import { toCronosError } from "../../base/errors.ts";
import { nominalBytes } from "../common/settings.ts";
import { openSeriesModels } from "../series/state/series-models.ts";
import type { SeriesModels } from "../series/state/series-models.ts";
import type { EngineDependencies } from "./engine-dependencies.ts";
import type { StartedShard } from "./start-shard.ts";

export function createSeriesModels(
  { shard, preloaded, keysShard }: StartedShard,
  { clock, warn, settings }: EngineDependencies,
): SeriesModels {
  const onError = (error: unknown): void => {
    warn(`Time series could not be compacted: ${toCronosError(error).message}`);
  };
  const headBytesMax = settings.seriesHeadBytes;
  const nominalHeadBytes = nominalBytes(settings, "seriesHeadBytes");
  const background = { clock, onError, headBytesMax, nominalHeadBytes };
  const { definitions, ...state } = preloaded.takeSeries();
  // A follower has preloaded nothing, and must accept API keys before its first refresh has ended.
  const isFollower = keysShard !== undefined;
  return openSeriesModels(shard, background, isFollower ? state : { ...state, definitions });
}
