// SPDX-License-Identifier: Apache-2.0
import type { Fill } from "../ui/page";

const HEIGHT = 24;
/** A bucket with any data stays visible. */
const LEAST_HEIGHT = 8;

function bars(bytes: number[], bucketBytes: number): string {
  return bytes
    .map((value, index) => {
      const height = Math.max(LEAST_HEIGHT, (HEIGHT * value) / bucketBytes);
      return value > 0 ? `M${index} ${HEIGHT}h1v${-height}h-1z` : "";
    })
    .join("");
}

type Props = {
  label: string;
  /** Bytes in each bucket, drawn in this order. */
  series: [Fill, number[]][];
  bucketBytes: number;
  cursor: number | undefined;
  onPoint: (bucket: number) => void;
};

/** A disk's address range from left to right. A bar's height is how full its bucket is. */
export function Band({ label, series, bucketBytes, cursor, onPoint }: Props) {
  const buckets = series[0]?.[1].length ?? 1;
  function point(event: React.PointerEvent<SVGSVGElement>) {
    const { left, width } = event.currentTarget.getBoundingClientRect();
    onPoint(
      Math.max(0, Math.min(buckets - 1, Math.floor(((event.clientX - left) / width) * buckets))),
    );
  }
  return (
    <svg
      className="band"
      role="img"
      aria-label={label}
      viewBox={`0 0 ${buckets} ${HEIGHT}`}
      preserveAspectRatio="none"
      shapeRendering="crispEdges"
      onPointerMove={point}
      onPointerDown={point}
    >
      {series.map(([fill, bytes]) => (
        <path key={fill} data-fill={fill} d={bars(bytes, bucketBytes)} />
      ))}
      {cursor !== undefined && (
        <line x1={cursor + 0.5} x2={cursor + 0.5} y2={HEIGHT} vectorEffect="non-scaling-stroke" />
      )}
    </svg>
  );
}
