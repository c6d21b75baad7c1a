// SPDX-License-Identifier: Apache-2.0
import { Button, Checkbox, Stack } from "@mantine/core";
import { useInterval } from "@mantine/hooks";
import { focusManager, useMutation } from "@tanstack/react-query";
import { ApiError } from "../api/client";
import { queryClient } from "../api/queries";
import { EquivalentCommand } from "../ui/CommandLine";
import { Card, PageTitle } from "../ui/page";
import { useFlag } from "../ui/state";
import { ErrorNote, Note } from "../ui/states";
import { errorOf, SOCKET } from "./bridge";
import { cockpit, type Failure } from "./cockpit";

const UNIT = "varve-serve.service";
const RETRY_MILLIS = 1000;
const HIDDEN_RETRY_MILLIS = 30_000;

const retry = () => queryClient.refetchQueries({ queryKey: ["session"] }, { cancelRefetch: false });

export function StartServer() {
  const [atBoot, atBootInput] = useFlag(true);
  const words = ["systemctl", ...(atBoot ? ["enable", "--now"] : ["start"]), UNIT];
  const start = useMutation({
    mutationFn: async () => {
      try {
        await cockpit?.spawn(words, { superuser: "require", err: "message" });
      } catch (failure) {
        throw new ApiError(
          `The server did not start: ${errorOf(failure as Failure).message}`,
          0,
          `Cockpit's Services page shows the log of ${UNIT}.`,
        );
      }
      await retry();
    },
  });
  return (
    <Stack mt="xs" maw={480}>
      <Checkbox label="Also start it at boot" {...atBootInput} />
      <EquivalentCommand text={words.join(" ")} />
      {start.error && <ErrorNote error={start.error} />}
      {start.isSuccess && (
        <Note tone="warn" role="alert" title={`The service does not listen on ${SOCKET}`}>
          Check that /etc/default/varve sets no other home or socket directory.
        </Note>
      )}
      <Button loading={start.isPending} onClick={() => start.mutate()}>
        Start the server
      </Button>
    </Stack>
  );
}

/** Replaces the console until a request reaches the server. */
export function Unreachable({ denied }: { denied: boolean }) {
  useInterval(() => focusManager.isFocused() && retry(), RETRY_MILLIS, { autoInvoke: true });
  // The badge in the menu must appear without a visit to this page.
  useInterval(retry, HIDDEN_RETRY_MILLIS, { autoInvoke: true });
  return (
    <main className="unreachable">
      <Card>
        <Stack className="padded" gap="xs">
          {denied ? (
            <>
              <PageTitle title="Administrative access is required" />
              <div>
                Varve can read and change the disks of all VMs. Select{" "}
                <strong>Limited access</strong> in Cockpit's top bar to turn on administrative
                access. Your account must be allowed to use sudo.
              </div>
            </>
          ) : (
            <>
              <PageTitle title="The Varve server is not running" />
              <div>This page needs it. By default, it opens no network port.</div>
              <StartServer />
            </>
          )}
        </Stack>
      </Card>
    </main>
  );
}
