/** What geometries have to do with each other: one within another, common points, distances. */
import { getOrCreate } from "../../../base/maps.ts";
import { ArcTree } from "./arc-tree.ts";
import type { Geometry, Polygon } from "./geometry.ts";
import { isInRing, isOnRing } from "./ring.ts";
import { angleBetween, angleToArc, arcsOf, areSame, doCross, doTouch, isOnArc } from "./sphere.ts";
import type { Arc, Point3 } from "./sphere.ts";

function isOnEdge(point: Point3, { shell, holes }: Polygon): boolean {
  return isOnRing(point, shell) || holes.some((hole) => isOnRing(point, hole));
}

/** Points on the edge are inside; those on the edge of a hole, too. */
export function isInPolygon(point: Point3, polygon: Polygon): boolean {
  if (isOnEdge(point, polygon)) return true;
  const { shell, holes, isOutside } = polygon;
  return isInRing(point, shell) !== isOutside && !holes.some((hole) => isInRing(point, hole));
}

function someEdge({ shell, holes }: Polygon, arc: Arc, test: (edge: Arc) => boolean): boolean {
  return shell.edges.some(arc, test) || holes.some(({ edges }) => edges.some(arc, test));
}

/** A path is inside if it begins there and does not leave through an edge. */
function isPathInPolygon(points: readonly Point3[], polygon: Polygon): boolean {
  const [start] = points;
  if (start === undefined || !isInPolygon(start, polygon)) return false;
  const arcs = arcsOf(points);
  const doesTouch = arcs.some((arc) => someEdge(polygon, arc, (edge) => doTouch(arc, edge)));
  if (!doesTouch) return true;
  // At a corner of the polygon it may leave without crossing an edge.
  return (
    points.every((point) => isInPolygon(point, polygon)) &&
    !arcs.some((arc) => someEdge(polygon, arc, (edge) => doPass(arc, edge)))
  );
}

/** Whether arcs cross, other than at their ends. */
export function doPass(a: Arc, b: Arc): boolean {
  if (!doCross(a, b)) return false;
  const isEndOn = (one: Arc, other: Arc) => isOnArc(one.from, other) || isOnArc(one.to, other);
  return !isEndOn(a, b) && !isEndOn(b, a);
}

function isPolygonInPolygon(inner: Polygon, outer: Polygon): boolean {
  if (inner.isOutside && !outer.isOutside) return false;
  if (!isPathInPolygon(inner.shell.points, outer)) return false;
  // What the outer one leaves out may be within the inner one.
  const leftOut = outer.isOutside ? [outer.shell, ...outer.holes] : outer.holes;
  return leftOut.every(({ points }) => {
    return points.every((point) => !isInPolygon(point, inner) || isOnEdge(point, inner));
  });
}

/** Whether all of a geometry is in polygons, each part of it in one of them. */
export function isWithin(geometry: Geometry, polygons: readonly Polygon[]): boolean {
  const { points, lines, polygons: own } = geometry;
  return (
    points.every((point) => polygons.some((polygon) => isInPolygon(point, polygon))) &&
    lines.every((line) => polygons.some((polygon) => isPathInPolygon(line, polygon))) &&
    own.every((each) => polygons.some((polygon) => isPolygonInPolygon(each, polygon)))
  );
}

/** Whether all of a geometry is at most so far from a point, in radians. */
export function isWithinAngle(geometry: Geometry, center: Point3, radius: number): boolean {
  const corners = [
    ...geometry.points,
    ...geometry.lines.flat(),
    ...geometry.polygons.flatMap(({ shell }) => shell.points),
  ];
  return corners.every((point) => angleBetween(point, center) <= radius);
}

/** The arcs of the geometries of queries, which many others are compared with. */
const trees = new WeakMap<Geometry, ArcTree>();

/** Whether a geometry has a point in common with that of a query. */
export function doIntersect(geometry: Geometry, query: Geometry): boolean {
  const edges = getOrCreate(trees, query, () => new ArcTree(allArcs(query)));
  return (
    allArcs(geometry).some((arc) => edges.some(arc, (other) => doTouch(arc, other))) ||
    hasPointOf(geometry, query) ||
    hasPointOf(query, geometry)
  );
}

export function allArcs({ lines, polygons }: Geometry): readonly Arc[] {
  const rings = polygons.flatMap(({ shell, holes }) => [shell, ...holes]);
  return [...lines.flatMap(arcsOf), ...rings.flatMap(({ edges }) => edges.arcs)];
}

/** Whether a point, or the beginning of a line or polygon, of the other geometry is in this one. */
function hasPointOf(geometry: Geometry, { points, lines, polygons }: Geometry): boolean {
  const starts = [...lines, ...polygons.map(({ shell }) => shell.points)].map((each) => each[0]);
  return (
    points.some((point) => isPartOf(point, geometry)) ||
    starts.some((start) => start !== undefined && isInside(start, geometry))
  );
}

export function isInside(point: Point3, { polygons }: Geometry): boolean {
  return polygons.some((polygon) => isInPolygon(point, polygon));
}

function isPartOf(point: Point3, geometry: Geometry): boolean {
  const { points, lines } = geometry;
  return (
    points.some((other) => areSame(other, point)) ||
    lines.some((line) => arcsOf(line).some((arc) => isOnArc(point, arc))) ||
    isInside(point, geometry)
  );
}

/** The angle from a point to the nearest one of a geometry, in radians. */
export function angleTo(geometry: Geometry, center: Point3): number {
  if (isInside(center, geometry)) return 0;
  let nearest = Number.POSITIVE_INFINITY;
  for (const point of geometry.points) nearest = Math.min(nearest, angleBetween(point, center));
  for (const arc of allArcs(geometry)) nearest = Math.min(nearest, angleToArc(center, arc));
  return nearest;
}
