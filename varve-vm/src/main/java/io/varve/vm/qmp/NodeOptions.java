// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.math.BigDecimal;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Converts options of a block node from the command line's form (text with dotted names) to the
/// typed JSON that `blockdev-add` requires.
final class NodeOptions {
  private static final Set<String> ON = Set.of("on", "yes", "true", "y");
  private static final Pattern SIZE = Pattern.compile("(\\d+(?:\\.\\d+)?)([bkmgtpe]?)");

  private static final Set<String> TEXTS =
      Set.of(
          "driver",
          "discard",
          "detect-zeroes",
          "overlap-check",
          "overlap-check.template",
          "aio",
          "locking",
          "pr-manager",
          "throttle-group");

  private static final Set<String> FLAGS =
      Set.of(
          "cache.direct",
          "cache.no-flush",
          "lazy-refcounts",
          "pass-discard-request",
          "pass-discard-snapshot",
          "pass-discard-other",
          "discard-no-unref",
          "drop-cache",
          "x-check-cache-dropped");

  private static final Set<String> NUMBERS =
      Set.of(
          "cache-size",
          "l2-cache-size",
          "l2-cache-entry-size",
          "refcount-cache-size",
          "cache-clean-interval",
          "aio-max-batch");

  private NodeOptions() {}

  static boolean isOn(@Nullable String value) {
    return value != null && ON.contains(value);
  }

  /// @throws VmException for an option that Varve does not know, which a new node would lose
  static Map<String, @Nullable Object> typed(String device, Map<String, String> options)
      throws VmException {
    Map<String, @Nullable Object> typed = new LinkedHashMap<>();
    Map<String, Map<String, Object>> groups = new LinkedHashMap<>();
    for (Map.Entry<String, String> option : options.entrySet()) {
      String[] name = option.getKey().split("\\.", 2);
      Object value = value(device, option.getKey(), option.getValue());
      if (name.length == 1) {
        typed.put(name[0], value);
      } else {
        groups.computeIfAbsent(name[0], _ -> new LinkedHashMap<>()).put(name[1], value);
      }
    }
    if (groups.containsKey("overlap-check") && options.containsKey("overlap-check")) {
      groups.get("overlap-check").put("template", options.get("overlap-check"));
    }
    typed.putAll(groups);
    return typed;
  }

  private static Object value(String device, String name, String text) throws VmException {
    if (name.equals("discard")) {
      return text.equals("unmap") || text.equals("on") ? "unmap" : "ignore";
    }
    if (TEXTS.contains(name)) {
      return text;
    }
    if (FLAGS.contains(name) || name.startsWith("overlap-check.")) {
      return isOn(text);
    }
    if (NUMBERS.contains(name) && text.matches("0[xX]\\p{XDigit}{1,15}")) {
      return Long.decode(text);
    }
    Matcher size = SIZE.matcher(text.toLowerCase(Locale.ROOT));
    if (NUMBERS.contains(name) && size.matches()) {
      long unit = 1L << (10 * "bkmgtpe".indexOf(size.group(2)));
      return new BigDecimal(size.group(1)).multiply(BigDecimal.valueOf(unit)).longValue();
    }
    throw new VmException(
        "disk %s has the option '%s', which Varve cannot apply to a new layer"
            .formatted(device, name),
        "Shut the VM down first, or start it without that option.");
  }
}
