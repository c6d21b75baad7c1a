// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HttpAnswerTest {
  private static final Set<String> RECORDED =
      facts(409, "{'code':'busy','detail':'old text','disks':[{'size':1}]}");

  private static Set<String> facts(int status, String body) {
    List<String> headers = List.of("content-type: application/problem+json");
    return new HttpAnswer(status, headers, List.of(body.replace('\'', '"'))).facts();
  }

  @Test
  void newFieldsAndOtherValuesAreCompatible() {
    assertThat(facts(409, "{'code':'busy','detail':'new','disks':[{'size':2,'id':'a'}],'more':1}"))
        .containsAll(RECORDED);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          422 | {'code':'busy','detail':'','disks':[{'size':1}]}   | status 409
          409 | {'code':'held','detail':'','disks':[{'size':1}]}   | error code busy
          409 | {'code':'busy','disks':[{'size':1}]}               | field .detail
          409 | {'code':'busy','detail':'','disks':[{'size':'1'}]} | field .disks[].size is a number
          409 | {'code':'busy','detail':'','disks':{'size':1}}     | field .disks[]
          """)
  void removalsAndNewTypesAreNot(int status, String body, String lost) {
    assertThat(RECORDED).contains(lost);
    assertThat(facts(status, body)).doesNotContain(lost);
  }
}
