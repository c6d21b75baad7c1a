// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.json;

import io.varve.engine.view.NameWithId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/// The fields of a request that may be a [NameWithId].
public final class RequestNames {
  private static final List<String> FIELDS = List.of("vm", "vms", "disk", "snapshot");

  private RequestNames() {}

  /// The request with plain names, unchecked: for routing and for display.
  public static <Q extends Record> Q withoutIds(Q request) {
    Q named = request;
    for (String field : FIELDS) {
      if (hasId(request, field)) {
        List<String> names = values(request, field).stream().map(NameWithId::name).toList();
        boolean list = RecordFields.value(request, field) instanceof List;
        named = RecordFields.with(named, field, list ? names : names.getFirst());
      }
    }
    return named;
  }

  public static boolean hasIds(Record request) {
    return FIELDS.stream().anyMatch(field -> hasId(request, field));
  }

  private static boolean hasId(Record request, String field) {
    return values(request, field).stream().anyMatch(each -> each.id() != null);
  }

  public static List<NameWithId> values(Record request, String field) {
    Object value = RecordFields.value(request, field);
    List<NameWithId> values = new ArrayList<>();
    for (Object each : value instanceof List<?> all ? all : Collections.singleton(value)) {
      if (each instanceof String text) {
        values.add(NameWithId.parse(text));
      }
    }
    return values;
  }
}
