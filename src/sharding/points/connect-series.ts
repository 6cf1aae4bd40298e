/** Connects this process's time series services to those of the other shards. */
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { SeriesWriteService } from "../../engine/series/results/write-service.ts";
import type { WriteFeedBypassSwitch } from "../../engine/series/standing/feed-bypass.ts";
import { LineProtocolDistributor } from "./line-protocol-distributor.ts";
import { PointWriteForwarder } from "./point-write-forwarder.ts";
import type { PointWriteAuthDependencies } from "./point-write-forwarder.ts";
import { servePointShardCalls } from "./serve-points.ts";
import type { PointServiceDependencies } from "./serve-points.ts";

export interface SeriesLinkDependencies extends Pick<
  PointServiceDependencies,
  "shard" | "models" | "memory" | "spooler"
> {
  readonly writes: SeriesWriteService;
  readonly bypass: WriteFeedBypassSwitch;
  readonly rights: PointWriteAuthDependencies;
}

export function connectSeriesServices(
  deps: PointServiceDependencies & SeriesLinkDependencies,
): PointWriteForwarder {
  const { links, writes, models } = deps;
  const { spread } = models;
  const service = servePointShardCalls(deps);
  const direct = new LineProtocolDistributor({
    ...deps,
    points: service,
    spread,
    writer: writes.writer,
  });
  if (links.own === META_SHARD) {
    spread.link({ links, service });
    writes.offload = (source, writeHere) => direct.write(source, writeHere);
  }
  return new PointWriteForwarder({ ...deps, direct });
}
