/** Computes spatial relations between geometries: containment, intersection and distance. */
import { getOrCreate } from "../../../base/maps.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import type { Pausable } from "../../steps.ts";
import { searchRegionAround } from "./bounding-box-tree.ts";
import { everyInSteps, countWorkAndCheckYield, someInSteps } from "./geo-work.ts";
import type { Geometry } from "./geometry.ts";
import { searchRegionAlongArc } from "./path.ts";
import type { Polyline } from "./path.ts";
import type { Polygon } from "./polygon.ts";
import { ShapeSpatialIndex } from "./shape-spatial-index.ts";
import {
  angleBetween,
  angularDistanceToArc,
  areSamePoint,
  arcsCrossStrictly,
  arcsTouch,
  ANGLE_EPSILON,
} from "./sphere.ts";
import type { Point3 } from "./sphere.ts";

/**
 * Cached spatial indexes over the parts of a geometry, because a query's geometry is compared with
 * many documents.
 */
const polygonSets = new WeakMap<readonly Polygon[], ShapeSpatialIndex<Polygon>>();
const pathSets = new WeakMap<Geometry, ShapeSpatialIndex<Polyline>>();

function polygonsAt(point: Point3, polygons: readonly Polygon[]): readonly Polygon[] {
  if (polygons.length <= 1) return polygons;
  return getOrCreate(polygonSets, polygons, () => new ShapeSpatialIndex(polygons)).near(
    searchRegionAround(point),
  );
}

function isInAny(point: Point3, polygons: readonly Polygon[]): boolean | Pausable<boolean> {
  const near = polygonsAt(point, polygons);
  if (near.length <= 1) return near[0]?.contains(point) === true;
  return someInSteps(near, (polygon) => polygon.contains(point));
}

/** Returns whether a path lies inside a polygon: it must begin inside and never leave. */
function* isPathInPolygon(path: Polyline, polygon: Polygon): Pausable<boolean> {
  if (!polygon.contains(path.point(0))) return false;
  if (!(yield* someInSteps(path.arcs(), (arc) => polygon.someEdge(arc, arcsTouch)))) return true;
  // The path touches the boundary, so also test all its points: it may leave through a vertex of
  // the polygon without crossing an edge.
  return (
    (yield* everyInSteps(path.points(), (point) => polygon.contains(point))) &&
    !(yield* someInSteps(path.arcs(), (arc) => polygon.someEdge(arc, arcsCrossStrictly)))
  );
}

function* isPolygonInPolygon(inner: Polygon, outer: Polygon): Pausable<boolean> {
  if (inner.isOutside && !outer.isOutside) return false;
  if (!(yield* isPathInPolygon(inner.shell, outer))) return false;
  // Also check that no hole or other excluded area of the outer polygon lies within the inner
  // polygon.
  const holes = outer.holes.near({ box: inner.box, normal: undefined });
  return yield* everyInSteps(outer.isOutside ? [outer.shell, ...holes] : holes, (ring) => {
    return everyInSteps(ring.points(), (point) => !inner.contains(point) || inner.hasOnEdge(point));
  });
}

/** Returns whether every part of a geometry lies entirely within one of the polygons. */
export function* isWithinPolygons(
  geometry: Geometry,
  polygons: readonly Polygon[],
): Pausable<boolean> {
  const around = (path: Polyline) => polygonsAt(path.point(0), polygons);
  if (!(yield* everyInSteps(geometry.points, (point) => isInAny(point, polygons)))) return false;
  for (const line of geometry.lines) {
    if (!(yield* someInSteps(around(line), (outer) => isPathInPolygon(line, outer)))) return false;
  }
  for (const own of geometry.polygons) {
    if (!(yield* someInSteps(around(own.shell), (outer) => isPolygonInPolygon(own, outer))))
      return false;
  }
  return true;
}

/** Returns whether the whole geometry lies within `radius` radians of `center`. */
export function* isWithinAngularRadius(
  { points, lines, polygons }: Geometry,
  center: Point3,
  radius: number,
): Pausable<boolean> {
  const isNear = (point: Point3) => angleBetween(point, center) <= radius;
  for (const point of points) {
    if (!isNear(point)) return false;
    if (countWorkAndCheckYield()) yield undefined;
  }
  for (const line of lines) if (!(yield* everyInSteps(line.points(), isNear))) return false;
  for (const { shell } of polygons)
    if (!(yield* everyInSteps(shell.points(), isNear))) return false;
  return true;
}

/** Returns whether a geometry has a point in common with the query's geometry. */
export function* geometriesIntersect(geometry: Geometry, query: Geometry): Pausable<boolean> {
  if ((yield* hasPointOf(query, geometry)) || (yield* hasPointOf(geometry, query))) return true;
  for (const path of polylinesOf(geometry)) {
    if (countWorkAndCheckYield()) yield undefined;
    const others = pathSetOf(query);
    if (!others.some({ box: path.box, normal: undefined }, () => true)) continue;
    const isTouched = yield* someInSteps(path.arcs(), (arc) => {
      const probe = searchRegionAlongArc(arc);
      return others.some(probe, (other) => other.some(probe, (edge) => arcsTouch(arc, edge)));
    });
    if (isTouched) return true;
  }
  return false;
}

/** Returns the lines and polygon rings of a geometry. */
export function polylinesOf({ lines, polygons }: Geometry): readonly Polyline[] {
  const paths = [...lines];
  for (const { shell, holes } of polygons) {
    paths.push(shell);
    for (const hole of holes.all) paths.push(hole);
  }
  return paths;
}

function pathSetOf(geometry: Geometry): ShapeSpatialIndex<Polyline> {
  return getOrCreate(pathSets, geometry, () => new ShapeSpatialIndex(polylinesOf(geometry)));
}

/**
 * Returns whether the first geometry contains a point of the second, or the first vertex of one of
 * its lines or polygons.
 */
function* hasPointOf(geometry: Geometry, { points, lines, polygons }: Geometry): Pausable<boolean> {
  const isIn = (point: Point3) => isInAny(point, geometry.polygons);
  if (yield* someInSteps(points, (point) => isOnPointOrLine(point, geometry) || isIn(point)))
    return true;
  if (geometry.polygons.length === 0) return false;
  return (
    (yield* someInSteps(lines, (line) => isIn(line.point(0)))) ||
    (yield* someInSteps(polygons, ({ shell }) => isIn(shell.point(0))))
  );
}

function isOnPointOrLine(point: Point3, geometry: Geometry): boolean {
  const { points, lines } = geometry;
  countCpuWork(points.length / 4);
  const isSame = (other: Point3) =>
    Math.abs(other.x - point.x) < 2 * ANGLE_EPSILON && areSamePoint(other, point);
  if (points.some(isSame)) return true;
  if (lines.length === 0) return false;
  return pathSetOf(geometry).some(searchRegionAround(point), (path) => path.has(point));
}

/** Returns the angle, in radians, from `center` to the nearest point of a geometry. */
export function* angularDistanceToGeometry(geometry: Geometry, center: Point3): Pausable<number> {
  for (const polygon of geometry.polygons) {
    if (polygon.contains(center)) return 0;
    if (countWorkAndCheckYield()) yield undefined;
  }
  let nearest = Number.POSITIVE_INFINITY;
  for (const point of geometry.points) {
    nearest = Math.min(nearest, angleBetween(point, center));
    if (countWorkAndCheckYield()) yield undefined;
  }
  for (const path of polylinesOf(geometry)) {
    for (let at = 0; at < path.size - 1; at++) {
      nearest = Math.min(nearest, angularDistanceToArc(center, path.arc(at)));
      if (countWorkAndCheckYield(3)) yield undefined;
    }
  }
  return nearest;
}
