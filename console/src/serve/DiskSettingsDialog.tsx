// SPDX-License-Identifier: Apache-2.0
import { TextInput } from "@mantine/core";
import { diskPath } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { command, option } from "../format/command";
import { size } from "../format/units";
import { ActionDialog } from "../ui/ActionDialog";
import { useText } from "../ui/state";
import { useIoModeChoice } from "./IoModeChoice";

export function DiskSettingsDialog(props: { disk: string; settings: Schemas["ServeSettings"] }) {
  const { disk, settings } = props;
  const [iops, iopsInput] = useText();
  const [bandwidth, bandwidthInput] = useText();
  const [ioMode, ioModeField] = useIoModeChoice("The pool's mode");
  async function run() {
    const { warnings } = await result(
      api.PUT("/pools/{pool}/disks/{disk}/settings", {
        params: { path: diskPath(disk) },
        body: {
          ...(iops && { iops: Number(iops) }),
          ...(bandwidth && { bandwidth }),
          ...(ioMode && { ioMode }),
        },
      }),
    );
    return { text: `Changed the settings of ${disk}.`, warnings };
  }
  return (
    <ActionDialog
      title={`Settings of ${disk}`}
      submitLabel="Save"
      command={command(
        "disk set",
        disk,
        option("--iops", iops),
        option("--bandwidth", bandwidth),
        option("--io-mode", ioMode),
      )}
      ready={Boolean(iops || bandwidth || ioMode)}
      run={run}
    >
      <TextInput
        label="IOPS limit"
        placeholder={`${settings.iops || "none"}`}
        description="Requests per second, at least 10. Enter 0 to remove the limit."
        inputMode="numeric"
        pattern="\d*"
        data-autofocus
        name="iops"
        {...iopsInput}
      />
      <TextInput
        label="Bandwidth limit"
        placeholder={settings.bytesPerSecond ? size(settings.bytesPerSecond) : "none"}
        description="Bytes per second, such as 100M. Enter 0 to remove the limit."
        name="bandwidth"
        {...bandwidthInput}
      />
      {ioModeField}
    </ActionDialog>
  );
}
