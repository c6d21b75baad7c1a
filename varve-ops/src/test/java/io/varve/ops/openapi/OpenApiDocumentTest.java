// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.openapi;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.ops.OpsBed;
import io.varve.ops.json.RecordFields;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

class OpenApiDocumentTest {
  @TempDir Path folder;

  @Test
  void everyOperationHasAConsistentDescriptor() throws IOException {
    try (OpsBed bed = new OpsBed(folder)) {
      List<Operation<?, ?>> operations = bed.dispatcher().operations();

      assertThat(operations)
          .extracting(each -> each.method() + each.path().replaceAll("\\{\\w+}", "*") + each.flag())
          .doesNotHaveDuplicates();
      assertThat(operations)
          .allSatisfy(operation -> {
            List<String> fields =
                Arrays.stream(operation.requestType().getRecordComponents())
                    .map(RecordFields::name)
                    .toList();
            assertThat(Pattern.compile("\\{(\\w+)}").matcher(operation.path()).results())
                .allMatch(placeholder -> fields.contains(placeholder.group(1)), operation.id());
            assertThat(
                    operation.method().equals("GET")
                        && operation.permission() == Permission.OPERATE
                        // It only completes an operation that was interrupted.
                        && !operation.id().equals("showDiskPath"))
                .as(operation.id() + " changes something in a GET request")
                .isFalse();
          });
    }
  }

  @Test
  void describesNullableAndOmittedFields() throws IOException {
    try (OpsBed bed = new OpsBed(folder)) {
      JsonNode schemas =
          OpenApiDocument.of(bed.dispatcher().operations()).at("/components/schemas");

      assertThat(schemas.at("/Hold/properties/holder/type")).hasToString("[\"string\",\"null\"]");
      assertThat(schemas.findValues("java")).as("it breaks generated Java clients").isEmpty();
      assertThat(schemas.at("/Hold/required").toString()).contains("holder");
      assertThat(schemas.at("/Problem/properties/cure/type").asString()).isEqualTo("string");
      assertThat(schemas.at("/Problem/required").toString())
          .contains("code")
          .doesNotContain("cure");
    }
  }
}
