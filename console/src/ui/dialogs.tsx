// SPDX-License-Identifier: Apache-2.0
import { Modal } from "@mantine/core";
import { Fragment, type ReactNode, useEffect } from "react";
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

/** Identifies the dialog that is open now. */
export const openDialogKey = () => store.get()?.key;

export const useIsDialogOpen = () => store.useValue() !== null;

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
      yOffset={12}
      xOffset={8}
      size="lg"
      padding="lg"
    >
      <Modal.Overlay />
      <Modal.Content classNames={{ content: "dialog" }}>
        <Modal.Header role="none">
          <Modal.Title fw={620} fz="lg">
            {title}
          </Modal.Title>
          <Modal.CloseButton aria-label="Close" />
        </Modal.Header>
        <Modal.Body className="dialog-body">{children}</Modal.Body>
      </Modal.Content>
    </Modal.Root>
  );
}
