// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.text.Names;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class NamesTest {
  @ParameterizedTest
  @ValueSource(
      strings = {
        "a",
        "A9",
        "web-1.root_disk",
        "0",
        "Müller",
        "数据库",
        "сервер-1",
        "قاعدة",
        "می\u200cخواهم"
      })
  void allowsPlainNames(String name) {
    assertThat(Names.check("disk", name)).isEqualTo(name);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        ".",
        "..",
        "a..b",
        "a\u200db",
        "می\u200c",
        ".hidden",
        "-x",
        "_x",
        "a/b",
        "../a",
        "a b",
        "a@b",
        "a\nb",
        "\u0301a",
        "a\u202eb",
        "a\0b"
      })
  void refusesWhatCouldBeAPathOrAnOption(String name) {
    assertThatThrownBy(() -> Names.check("disk", name))
        .isInstanceOf(InvalidRequestException.class)
        .hasMessageContaining("disk name");
  }

  @Test
  void composesLettersAndTheirAccents() {
    assertThat(Names.composed("bu\u0308ro")).isEqualTo("b\u00fcro");
    assertThat(Names.composed("web-1")).isEqualTo("web-1");
  }

  @Test
  void refusesLongNamesAndCutsTheEcho() {
    assertThat(Names.isValid("x".repeat(63))).isTrue();
    assertThat(Names.isValid("数".repeat(42))).isTrue();
    assertThat(Names.isValid("数".repeat(43))).isFalse();
    assertThatThrownBy(() -> Names.check("pool", "x".repeat(5000)))
        .satisfies(e -> assertThat(e.getMessage().length()).isLessThan(300));
  }

  @Test
  void parsesAddresses() {
    assertThat(DiskAddress.parse("d")).isEqualTo(new DiskAddress(null, "d", null));
    assertThat(DiskAddress.parse("p/d@s")).isEqualTo(new DiskAddress("p", "d", "s"));
    assertThat(DiskAddress.parse("d@my snap").snapshot()).isEqualTo("my snap");
    assertThat(DiskAddress.parse("p/d@a/b@c").snapshot()).isEqualTo("a/b@c");
    assertThat(DiskAddress.parse("p/d@s")).hasToString("p/d@s");
    assertThat(DiskAddress.parseDisk("p/d").at("x").diskOnly()).hasToString("p/d");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "/", "/d", "p/", "a/b/c", "../d", "p/../d", "d@", "@s", "p//d"})
  void refusesAddressesThatAreNone(String text) {
    assertThatThrownBy(() -> DiskAddress.parse(text)).isInstanceOf(InvalidRequestException.class);
  }

  @Test
  void wantsADiskOrASnapshotWhereItMatters() {
    assertThatThrownBy(() -> DiskAddress.parseDisk("d@s"))
        .isInstanceOf(InvalidRequestException.class)
        .hasMessageContaining("names a snapshot");
    assertThatThrownBy(() -> DiskAddress.parseSnapshot("d"))
        .isInstanceOf(InvalidRequestException.class)
        .hasMessageContaining("not a snapshot");
  }
}
