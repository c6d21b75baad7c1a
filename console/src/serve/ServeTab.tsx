// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { diskQuery } from "../api/queries";
import { size } from "../format/units";
import type { Subject } from "../subject/subject";
import { ActionButton } from "../ui/ActionButton";
import { Card, Facts } from "../ui/page";
import { Empty, Loaded } from "../ui/states";
import { AttachDialog, DetachDialog } from "./attachDialogs";
import { DiskSettingsDialog } from "./DiskSettingsDialog";

/** How the server serves a disk: its export, its guest, its limits and its I/O mode. */
export function ServeTab({ subject }: { subject: Subject }) {
  const details = useQuery(diskQuery(subject.disk));
  const exports = useQuery({ queryKey: ["exports"], queryFn: () => result(api.GET("/exports")) });
  const settings = details.data?.settings;
  const served = exports.data?.find((each) => each.disk === subject.disk);
  const attachments = details.data?.attachments ?? [];
  return (
    <>
      <Card
        title="Export"
        actions={
          <>
            <ActionButton dialog={<AttachDialog subject={subject} />}>Attach</ActionButton>
            {(served || attachments.length > 0) && (
              <ActionButton dialog={<DetachDialog subject={subject} />}>Detach</ActionButton>
            )}
          </>
        }
      >
        <Loaded query={exports}>
          {() =>
            served || attachments.length > 0 ? (
              <div className="padded">
                <Facts
                  rows={[
                    ["Guest", attachments.map(describe).join("; ") || "none connected"],
                    ["NBD address", served && <code>{served.uri}</code>],
                    ["vhost-user socket", served?.vhostSocket && <code>{served.vhostSocket}</code>],
                  ]}
                />
              </div>
            ) : (
              <Empty title="This disk is not served">
                A served disk keeps its speed with thousands of snapshots, and can have I/O limits.
              </Empty>
            )
          }
        </Loaded>
      </Card>
      {settings && (
        <Card
          title="While it is served"
          actions={
            <ActionButton
              needs="admin"
              dialog={<DiskSettingsDialog disk={subject.disk} settings={settings} />}
            >
              Change
            </ActionButton>
          }
        >
          <div className="padded">
            <Facts
              rows={[
                ["IOPS limit", settings.iops || "none"],
                [
                  "Bandwidth limit",
                  settings.bytesPerSecond ? `${size(settings.bytesPerSecond)}/s` : "none",
                ],
                ["I/O mode", settings.ioMode.effective],
              ]}
            />
          </div>
        </Card>
      )}
    </>
  );
}

function describe({ state, protocol, host }: Schemas["DiskAttachment"]): string {
  return `${state.replace("-", " ")} over ${protocol === "nbd" ? "NBD" : "vhost-user-blk"} on ${host}`;
}
