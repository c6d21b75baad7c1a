// SPDX-License-Identifier: Apache-2.0

import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { diskPath } from "../api/address";
import { api, result } from "../api/client";
import { count, hex, size } from "../format/units";
import { Details } from "../ui/Details";
import { Card, Tag } from "../ui/page";
import { Empty, Loaded } from "../ui/states";

const MOST = 6;
const SETTLE_MILLIS = 80;

type Props = {
  disk: string;
  snapshot: string;
  start: number;
  length: number;
};

function locate({ disk, snapshot, start, length }: Props) {
  const query = { snapshot: snapshot || undefined, start, length, data: true, limit: MOST };
  return result(
    api.GET("/pools/{pool}/disks/{disk}/where", { params: { path: diskPath(disk), query } }),
  );
}

/** The layer and host offset of the data in one range. */
export function BlockDetails(props: Props) {
  const { disk, snapshot, start, length } = props;
  const [settled] = useDebouncedValue(start, SETTLE_MILLIS);
  const query = useQuery({
    queryKey: ["where", disk, snapshot, start, length],
    enabled: settled === start,
    placeholderData: keepPreviousData,
    queryFn: () => locate(props),
  });
  return (
    <Card title={`${size(length)} at ${hex(start)}`}>
      <Loaded query={query}>
        {({ extents, total = 0 }) =>
          extents.length === 0 ? (
            <Empty title="Not allocated">No layer holds this range, so it reads as zeros.</Empty>
          ) : (
            <ul className="rows">
              {extents.map((extent) => (
                <li key={extent.start}>
                  <div className="grow">
                    <span className="name">{extent.layerName}</span>{" "}
                    {extent.kind !== "data" && <Tag>{extent.kind}</Tag>}
                    <div className="muted small">
                      {size(extent.length)} at guest offset <code>{hex(extent.start)}</code>
                    </div>
                    {extent.hostOffset !== null && (
                      <div className="muted small">
                        host offset <code>{hex(extent.hostOffset)}</code>
                        {extent.file && <Details label="File">{extent.file}</Details>}
                      </div>
                    )}
                  </div>
                </li>
              ))}
              {total > MOST && (
                <li className="muted small">
                  {count(total - MOST, "more extent")}. Zoom in to see them.
                </li>
              )}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}
