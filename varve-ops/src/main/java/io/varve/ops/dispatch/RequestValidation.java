// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.AdminOnly;
import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.Secret;
import io.varve.api.snapshot.FindSnapshots;
import io.varve.engine.text.Names;
import io.varve.ops.Glob;
import io.varve.ops.json.AmbiguousUnits;
import io.varve.ops.json.RecordFields;
import java.lang.reflect.RecordComponent;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;

/// The rules for the text in any request, checked before it is routed, stored or run.
/// `docs/http-api.md` states them.
final class RequestValidation {
  /// Linux's `PATH_MAX`.
  private static final int MAX_TEXT = 4096;

  private static final int MAX_PATTERN = 255;
  private static final int MAX_PATTERNS = 1000;
  private static final Set<String> PATTERNS = Set.of("match", "pattern");
  private static final Set<String> NAMES_OR_PATTERNS = Set.of("disk", "disks", "name", "word");

  private RequestValidation() {}

  /// Internal operations are exempt: they carry whole documents, and only administrators send them.
  static void check(Operation<?, ?> operation, Record request) {
    if (operation.internal()) {
      return;
    }
    for (RecordComponent field : operation.requestType().getRecordComponents()) {
      Object value = RecordFields.value(request, field);
      if (value instanceof String text) {
        check(field, text);
      } else if (value instanceof List<?> values) {
        List<String> texts = values.stream().map(String::valueOf).toList();
        texts.forEach(text -> check(field, text));
        if (texts.stream().filter(text -> isPattern(field, text)).count() > MAX_PATTERNS) {
          throw invalid(field, "has more than " + MAX_PATTERNS + " patterns", "Split the request.");
        }
      }
    }
  }

  /// The warnings about values that are valid, but may not mean what the caller intends.
  static List<String> warnings(Operation<?, ?> operation, Record request) {
    List<String> warnings = new ArrayList<>();
    for (RecordComponent field : operation.requestType().getRecordComponents()) {
      Object value = RecordFields.value(request, field);
      for (Object each : value instanceof List<?> list ? list : Collections.singleton(value)) {
        if (each instanceof String text && !operation.internal()) {
          AmbiguousUnits.ofField(field.getName(), text).ifPresent(warnings::add);
        }
      }
    }
    return warnings;
  }

  private static void check(RecordComponent field, String text) {
    int limit = isPattern(field, text) ? MAX_PATTERN : MAX_TEXT;
    if (text.length() > limit && !field.isAnnotationPresent(Secret.class)) {
      throw invalid(field, "has more than " + limit + " characters", "Give a shorter value.");
    }
    if (text.codePoints().anyMatch(c -> c == 0 || Character.getType(c) == Character.SURROGATE)) {
      throw invalid(field, "contains NUL or invalid Unicode", "Remove that character.");
    }
    if (field.getDeclaringRecord() != FindSnapshots.class) {
      AmbiguousUnits.check(field.getName(), text);
    }
    // Every address has a colon. Other invalid names are simply not found.
    if (field.getName().equals("vm")
        && text.contains(":")
        && !field.isAnnotationPresent(AdminOnly.class)
        && !isDomainToAdopt(field, text)) {
      Names.check("VM", text);
    }
  }

  /// `URI#NAME` is not the address of a VM. Only `adopt`, which needs an administrator, connects to
  /// it.
  private static boolean isDomainToAdopt(RecordComponent field, String text) {
    return text.matches("(?s)qemu(\\+unix)?:///.*#.+")
        && Arrays.stream(field.getDeclaringRecord().getRecordComponents())
            .anyMatch(each -> each.getName().equals("adopt"));
  }

  private static boolean isPattern(RecordComponent field, String text) {
    return PATTERNS.contains(field.getName())
        || (NAMES_OR_PATTERNS.contains(field.getName()) && Glob.isOne(text));
  }

  private static ApiException invalid(RecordComponent field, String reason, String cure) {
    return ApiException.usage("`" + field.getName() + "` " + reason, cure);
  }
}
