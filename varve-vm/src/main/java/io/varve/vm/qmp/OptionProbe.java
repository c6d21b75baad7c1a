// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// Finds the main options of a node that is not on the command line, such as a hot-plugged disk.
///
/// No QMP command reports them. The human monitor's `qemu-io reopen` merges new options with the
/// node's current ones, and its error message shows which check failed. Every request here contains
/// an invalid option, so the node never changes.
record OptionProbe(Monitor monitor, BlockNode node) {
  /// QEMU checks this name after `aio` and `locking`.
  private static final String INVALID = "varve";

  Map<String, String> options() throws VmException {
    Map<String, String> options = new TreeMap<>();
    String discard = reopen("detect-zeroes=unmap," + INVALID + "=on");
    options.put("discard", discard.contains("without setting discard") ? "ignore" : "unmap");
    switch (node.driver()) {
      case "qcow2" -> {
        if (reopen("read-only=on,l2-cache-entry-size=3").contains("copy-on-read enabled")) {
          options.put("copy-on-read", "on");
        }
      }
      case "file", "host_device" -> {
        addIfSet(options, "aio", List.of("native", "io_uring", "threads"));
        addIfSet(options, "locking", List.of("off", "on"));
      }
      case "throttle" -> addThrottleGroup(options);
      default -> {}
    }
    return options;
  }

  /// QEMU accepts an immutable option only with its current value.
  private void addIfSet(Map<String, String> options, String name, List<String> values)
      throws VmException {
    if (accepts(name, INVALID)) {
      // This version checks the options in another order, so its answers show nothing.
      return;
    }
    for (String value : values) {
      if (accepts(name, value)) {
        options.put(name, value);
        return;
      }
    }
  }

  private boolean accepts(String name, String value) throws VmException {
    return reopen(name + "=" + value + "," + INVALID + "=on").contains("'" + INVALID + "'");
  }

  /// The group is part of the node's file name, unless QEMU has truncated that.
  private void addThrottleGroup(Map<String, String> options) throws VmException {
    if (node.file().startsWith("json:") && node.file().endsWith("}")) {
      byte[] json = node.file().substring(5).getBytes(StandardCharsets.UTF_8);
      options.put("throttle-group", Answer.parse(json, 0, json.length).text("throttle-group"));
    }
  }

  private String reopen(String options) throws VmException {
    String command = "qemu-io %s \"reopen -o %s\"".formatted(node.name(), options);
    String error = monitor.ask("human-monitor-command", "command-line", command).text("return");
    if (error.isBlank() || error.startsWith("unknown command") || error.startsWith("Error:")) {
      throw new VmException(
          "cannot determine the settings of block node %s: %s"
              .formatted(node.name(), error.strip()),
          "Shut the VM down first, or define the disk on QEMU's command line.");
    }
    return error;
  }
}
