// SPDX-License-Identifier: Apache-2.0
import { Button, createTheme, InputWrapper, Modal, Table, Tooltip } from "@mantine/core";

export const theme = createTheme({
  primaryColor: "teal",
  defaultRadius: "md",
  respectReducedMotion: true,
  components: {
    Button: Button.extend({ defaultProps: { fw: 550 } }),
    InputWrapper: InputWrapper.extend({
      defaultProps: { inputWrapperOrder: ["label", "input", "description", "error"] },
    }),
    // The scroll lock would add a style element.
    Modal: Modal.extend({
      defaultProps: { lockScroll: false, centered: true, size: "lg", padding: "lg" },
    }),
    Table: Table.extend({ defaultProps: { horizontalSpacing: "md", verticalSpacing: "xs" } }),
    Tooltip: Tooltip.extend({
      defaultProps: {
        multiline: true,
        maw: 320,
        withArrow: true,
        events: { hover: true, focus: true, touch: true },
      },
    }),
  },
});
