// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.admin.upgrade.AttachmentMigration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ExportPatternTest {
  @ParameterizedTest
  @ValueSource(
      strings = {
        "driver=nbd,export=p/a",
        "file.export=a,if=virtio",
        "{\"export\":\"p/a\"}",
        "json:{'export': 'p/a'}",
        "nbd+unix:///a?socket=s",
        "nbd:unix:s:exportname=p/a"
      })
  void findsTheDiskInEachFormOfQemu(String word) {
    assertThat(word + '\0').containsPattern(AttachmentMigration.exportPattern("p/a"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"export=q/a", "export=p/ab", "export=p/a@s", "guest=a,debug-threads=on"})
  void takesNoOtherNameForIt(String word) {
    assertThat(word + '\0').doesNotContainPattern(AttachmentMigration.exportPattern("p/a"));
  }
}
