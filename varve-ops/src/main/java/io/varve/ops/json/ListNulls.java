// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.json;

import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import java.lang.reflect.RecordComponent;
import java.util.List;
import tools.jackson.databind.cfg.MapperConfig;
import tools.jackson.databind.introspect.Annotated;
import tools.jackson.databind.introspect.AnnotatedParameter;
import tools.jackson.databind.introspect.JacksonAnnotationIntrospector;

/// Reads a list that is null or absent as empty, unless its record component is `@Nullable`.
final class ListNulls extends JacksonAnnotationIntrospector {
  private static final long serialVersionUID = 1L;

  @Override
  public JsonSetter.Value findSetterInfo(MapperConfig<?> config, Annotated property) {
    if (property instanceof AnnotatedParameter parameter
        && parameter.getRawType() == List.class
        && parameter.getDeclaringClass().isRecord()) {
      RecordComponent[] fields = parameter.getDeclaringClass().getRecordComponents();
      int index = parameter.getIndex();
      if (index < fields.length && !RecordFields.isNullable(fields[index].getAnnotatedType())) {
        return JsonSetter.Value.forValueNulls(Nulls.AS_EMPTY);
      }
    }
    return super.findSetterInfo(config, property);
  }
}
