// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.EventSubject;
import io.varve.ops.json.ApiJson;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Hooks and the files in a home have the subject of a failure as text.
class StoredSubjectTest {
  @ParameterizedTest
  @CsvSource({
    "VM web, VM, web, VM web",
    "VM vault/web, VM, vault/web, VM vault/web",
    "domain my web, DOMAIN, my web, domain my web",
    "main/web, DISK, main/web, main/web",
    "main, OTHER, main, main",
    "VMs, OTHER, VMs, VMs",
    "repo::usb, OTHER, repo::usb, repo::usb",
    "host h1, OTHER, host h1, host h1",
    "vm web, VM, web, VM web",
    "vm:web, VM, web, VM web",
    "disk main/web, DISK, main/web, main/web",
    "pool:main, OTHER, main, main"
  })
  void isReadAndWritten(String stored, EventSubject.Kind kind, String name, String written) {
    Failure failure =
        ApiJson.read(
            """
            {"subject":"%s","message":"failed","cure":"","code":null,"affects":[]}
            """
                .formatted(stored),
            Failure.class);

    assertThat(failure.subject()).isEqualTo(new EventSubject(kind, name));
    assertThat(ApiJson.tree(failure).path("subject").stringValue()).isEqualTo(written);
  }
}
