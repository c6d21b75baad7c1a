// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.json;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.lang.reflect.AnnotatedType;
import java.lang.reflect.RecordComponent;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Reflection on the components of the API's records.
public final class RecordFields {
  private RecordFields() {}

  /// The value of the named component; null if it is null or the record has no such component.
  public static @Nullable Object value(Record record, String name) {
    for (RecordComponent field : record.getClass().getRecordComponents()) {
      if (field.getName().equals(name)) {
        return value(record, field);
      }
    }
    return null;
  }

  public static @Nullable Object value(Record record, RecordComponent field) {
    try {
      return field.getAccessor().invoke(record);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("cannot read " + field, e);
    }
  }

  /// A copy of the record with another value for the named component.
  @SuppressWarnings("unchecked") // The constructor is that of the record's own class.
  public static <R extends Record> R with(R record, String name, Object value) {
    RecordComponent[] fields = record.getClass().getRecordComponents();
    Class<?>[] types = Arrays.stream(fields).map(RecordComponent::getType).toArray(Class<?>[]::new);
    Object[] values =
        Arrays.stream(fields)
            .map(field -> field.getName().equals(name) ? value : value(record, field))
            .toArray();
    try {
      return (R) record.getClass().getConstructor(types).newInstance(values);
    } catch (ReflectiveOperationException e) {
      if (e.getCause() instanceof RuntimeException refusal) {
        throw refusal;
      }
      throw new IllegalStateException("cannot copy " + record.getClass(), e);
    }
  }

  /// The component's name in JSON.
  public static String name(RecordComponent field) {
    JsonProperty named = field.getAccessor().getAnnotation(JsonProperty.class);
    return named == null || named.value().isEmpty() ? field.getName() : named.value();
  }

  public static boolean isNullable(AnnotatedType type) {
    return type.isAnnotationPresent(Nullable.class);
  }

  /// True if a request may leave the field out.
  public static boolean isOptional(RecordComponent field) {
    return isNullable(field.getAnnotatedType())
        || field.getType() == boolean.class
        || field.getType() == List.class;
  }
}
