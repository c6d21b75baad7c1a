// SPDX-License-Identifier: Apache-2.0
import { Button, type ButtonProps, Group, Modal, Stack, Tooltip } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { Fragment, type ReactNode, useEffect, useId } from "react";
import type { Schemas } from "../api/client";
import { refresh } from "../api/queries";
import { useRoleBlock } from "../shell/session";
import { CommandLine } from "./CommandLine";
import { type Notice, notify, notifyError } from "./notices";
import { ErrorNote } from "./states";
import { createStore } from "./store";

type Open = { key: number; dialog: ReactNode; opener: Element | null };

const store = createStore<Open | null>(null);
let lastKey = 0;

export function openDialog(dialog: ReactNode) {
  store.update((old) => ({
    key: ++lastKey,
    dialog,
    opener: old?.opener ?? document.activeElement,
  }));
}

export function closeDialog() {
  store.update((old) => {
    const opener = old?.opener;
    // The opener may have gone with what the dialog deleted.
    requestAnimationFrame(() =>
      (opener instanceof HTMLElement && opener.isConnected
        ? opener
        : document.getElementById("content")
      )?.focus({
        preventScroll: true,
      }),
    );
    return null;
  });
}

export function Dialogs() {
  const open = store.useValue();
  useEffect(() => () => store.update(() => null), []);
  return open && <Fragment key={open.key}>{open.dialog}</Fragment>;
}

export function Dialog({ title, children }: { title: string; children: ReactNode }) {
  return (
    <Modal.Root
      opened
      onClose={closeDialog}
      returnFocus={false}
      lockScroll={false}
      centered
      size="lg"
      padding="lg"
    >
      <Modal.Overlay />
      <Modal.Content>
        <Modal.Header role="none">
          <Modal.Title fw={620} fz="lg">
            {title}
          </Modal.Title>
          <Modal.CloseButton aria-label="Close" />
        </Modal.Header>
        <Modal.Body>{children}</Modal.Body>
      </Modal.Content>
    </Modal.Root>
  );
}

type ActionDialogProps = {
  title: string;
  /** The label of the button that runs it. */
  submitLabel: string;
  command: string;
  destructive?: boolean;
  /** False while the consequence of the action is not on the screen. */
  ready?: boolean;
  run: () => Promise<Notice>;
  children?: ReactNode;
};

/** A form that runs one action, and shows the equivalent command. */
export function ActionDialog({
  title,
  submitLabel,
  command,
  destructive,
  ready = true,
  run,
  children,
}: ActionDialogProps) {
  const key = lastKey;
  const isOpen = () => {
    let open = false;
    store.update((now) => {
      open = now?.key === key;
      return now;
    });
    return open;
  };
  const action = useMutation({
    mutationFn: run,
    onSuccess: (notice) => {
      if (isOpen()) closeDialog();
      notify(notice);
    },
    // The user may have closed the dialog while a long action ran.
    onError: (error) => isOpen() || notifyError(error),
    onSettled: () => void refresh(),
  });
  return (
    <Dialog title={title}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (ready && !action.isPending) action.mutate();
        }}
      >
        <Stack>
          {children}
          <CommandLine text={command} />
          {action.error && <ErrorNote error={action.error} />}
          <Group justify="flex-end" gap="xs">
            <Button variant="default" onClick={closeDialog}>
              {action.isPending ? "Continue in the background" : "Cancel"}
            </Button>
            <Button
              type="submit"
              color={destructive ? "red" : "teal"}
              disabled={!ready}
              loading={action.isPending}
            >
              {submitLabel}
            </Button>
          </Group>
        </Stack>
      </form>
    </Dialog>
  );
}

type ActionButtonProps = ButtonProps & {
  needs?: Schemas["Role"];
  /** Why the action is not possible now, and the fix. */
  blocked?: string | false | null | undefined;
  /** Shown as a tooltip for an action that has no dialog. */
  command?: string;
  dialog?: ReactNode;
  onClick?: () => void;
  "aria-label"?: string;
};

/** A button that stays focusable while it is disabled, and then gives the reason. */
export function ActionButton({
  needs = "operator",
  blocked,
  command,
  dialog,
  onClick,
  ...button
}: ActionButtonProps) {
  const reason = useRoleBlock(needs) ?? (blocked || undefined);
  const id = useId();
  return (
    <>
      <Tooltip label={reason ?? <code>{command}</code>} disabled={!reason && !command}>
        <Button
          variant="default"
          size="xs"
          {...button}
          data-disabled={reason ? true : undefined}
          aria-disabled={Boolean(reason)}
          aria-describedby={reason ? id : undefined}
          onClick={reason ? undefined : (onClick ?? (() => openDialog(dialog)))}
        />
      </Tooltip>
      {reason && (
        <span id={id} hidden>
          {reason}
        </span>
      )}
    </>
  );
}
