// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import java.lang.reflect.Constructor;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Converts records to and from journal arguments. Each component is stored under its name, so the
/// names are part of the journal's format. A trailing `_`, which avoids a reserved name, is
/// dropped.
///
/// Components are UUIDs, strings, paths, numbers, booleans, and lists of UUIDs or of strings
/// without spaces. A missing number is 0, a missing boolean false, and a missing `@Nullable`
/// component null.
///
/// A list of records is stored as its size, and each element's components with a prefix: `disks=2`,
/// `d0.name` and `d1.name`.
final class IntentCodec {
  private static final ClassValue<RecordComponent[]> COMPONENTS =
      new ClassValue<>() {
        @Override
        protected RecordComponent[] computeValue(Class<?> type) {
          RecordComponent[] components = type.getRecordComponents();
          for (RecordComponent each : components) {
            each.getAccessor().setAccessible(true);
          }
          return components;
        }
      };

  private IntentCodec() {}

  static Args write(Record record) {
    return write(record, "", new Args());
  }

  private static Args write(Record record, String prefix, Args args) {
    try {
      for (RecordComponent component : COMPONENTS.get(record.getClass())) {
        Object value = component.getAccessor().invoke(record);
        String key = prefix + key(component);
        if (itemOf(component) != null && value instanceof List<?> list) {
          args.with(key, list.size());
          for (int i = 0; i < list.size(); i++) {
            write((Record) list.get(i), prefix(component, i), args);
          }
        } else if (value instanceof List<?> list) {
          args.withList(key, list);
        } else {
          args.with(key, value);
        }
      }
      return args;
    } catch (ReflectiveOperationException e) {
      throw new LinkageError(e.getMessage(), e);
    }
  }

  private static String key(RecordComponent component) {
    String name = component.getName();
    return name.endsWith("_") ? name.substring(0, name.length() - 1) : name;
  }

  /// The key prefix of a list element.
  private static String prefix(RecordComponent list, int number) {
    return list.getName().charAt(0) + Integer.toString(number) + ".";
  }

  /// Returns the element type of a list of records, or null for any other component.
  private static @Nullable Class<? extends Record> itemOf(RecordComponent component) {
    return component.getGenericType() instanceof ParameterizedType type
            && type.getActualTypeArguments()[0] instanceof Class<?> item
            && item.isRecord()
        ? item.asSubclass(Record.class)
        : null;
  }

  /// @throws IllegalStateException if a required value is missing
  static <R extends Record> R read(Class<R> type, Args args) {
    return read(type, "", args);
  }

  private static <R extends Record> R read(Class<R> type, String prefix, Args args) {
    RecordComponent[] components = COMPONENTS.get(type);
    Class<?>[] types = new Class<?>[components.length];
    @Nullable Object[] values = new @Nullable Object[components.length];
    for (int i = 0; i < components.length; i++) {
      types[i] = components[i].getType();
      values[i] = read(components[i], prefix, args);
    }
    try {
      Constructor<R> constructor = type.getDeclaredConstructor(types);
      constructor.setAccessible(true);
      return constructor.newInstance(values);
    } catch (ReflectiveOperationException e) {
      throw new LinkageError(e.getMessage(), e);
    }
  }

  private static @Nullable Object read(RecordComponent component, String prefix, Args args) {
    String key = prefix + key(component);
    Class<?> type = component.getType();
    if (type == boolean.class) {
      return args.flag(key);
    }
    if (args.textOrNull(key) == null) {
      if (type == long.class) {
        return 0L;
      }
      if (component.getAnnotatedType().isAnnotationPresent(Nullable.class)) {
        return null;
      }
    }
    if (type == long.class) {
      return args.number(key);
    }
    if (type == UUID.class) {
      return args.id(key);
    }
    if (type == Path.class) {
      return Path.of(args.text(key));
    }
    Class<? extends Record> item = itemOf(component);
    if (item != null) {
      List<Record> items = new ArrayList<>();
      for (int i = 0; i < args.number(key); i++) {
        items.add(read(item, prefix(component, i), args));
      }
      return items;
    }
    if (type == List.class) {
      boolean ids = component.getGenericType().getTypeName().contains(UUID.class.getName());
      return ids ? args.ids(key) : args.list(key);
    }
    return args.text(key);
  }
}
