// SPDX-License-Identifier: Apache-2.0
import { ActionIcon } from "@mantine/core";
import { IconDownload } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { STATIC } from "../api/queries";
import { transport } from "../api/transport";

export function DownloadLink({ path, label }: { path: string; label: string }) {
  const { data, error } = useQuery({
    queryKey: ["download-url", path],
    ...STATIC,
    queryFn: () => transport.downloadUrl(path),
  });
  // Browsers offer no signatures over plain HTTP, except on loopback.
  if (error) return <span className="muted small">Needs HTTPS or 127.0.0.1</span>;
  return (
    data && (
      <ActionIcon component="a" href={data} download variant="subtle" aria-label={label}>
        <IconDownload size={16} />
      </ActionIcon>
    )
  );
}
