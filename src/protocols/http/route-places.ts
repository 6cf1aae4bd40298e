/** Finds from the route table where a request runs, before it is parsed or proxied. */

/**
 * By default, a request runs on the leader of the meta shard, or on a follower if it asks for a
 * stale read.
 *
 *   process   in the process that has received it
 *   node      on the node that has received it, even without a leader
 *   replica   on that node if it has the data
 *   leader    on the leader, even if it asks for a stale read
 */
export type RoutePlace = "process" | "node" | "replica" | "leader";

interface PlacedRoute {
  readonly path: string;
  readonly runsOn?: RoutePlace;
}

export interface PlacedRoutes {
  readonly routes: readonly PlacedRoute[];
  readonly influx?: { readonly routes: readonly PlacedRoute[] };
}

/** The method is ignored, so that a wrong one is refused where the right one would run. */
export function createPlaceLookup({
  routes,
  influx,
}: PlacedRoutes): (url: string) => RoutePlace | undefined {
  const places = [...routes, ...(influx?.routes ?? [])].flatMap(({ path, runsOn }) => {
    return runsOn === undefined ? [] : { pattern: urlPatternOf(path), runsOn };
  });
  return (url) => places.find(({ pattern }) => pattern.test(url))?.runsOn;
}

/** Matches the URLs of a path in OpenAPI syntax, with any query. */
export function urlPatternOf(path: string): RegExp {
  return new RegExp(`^${path.replaceAll(".", "\\.").replaceAll(/\{\w+\}/g, "[^/?]+")}(?:\\?|$)`);
}
