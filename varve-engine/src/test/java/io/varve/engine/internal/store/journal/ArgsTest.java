// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.MalformedValueException;
import io.varve.engine.internal.store.pool.Problems;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class ArgsTest {
  @Test
  void givesBackWhatWasPutIn() {
    UUID id = new UUID(1, 2);
    Args args =
        new Args()
            .with("id", id)
            .with("name", "line\nbreak = and % and ü")
            .with("absent", null)
            .with("count", 7L)
            .with("flag", true)
            .withList("ids", List.of(id, id))
            .withList("none", List.of());
    Args read = Args.decode(args.encode());
    assertThat(read.id("id")).isEqualTo(id);
    assertThat(read.text("name")).isEqualTo("line\nbreak = and % and ü");
    assertThat(read.textOrNull("absent")).isNull();
    assertThat(read.idOrNull("absent")).isNull();
    assertThat(read.number("count")).isEqualTo(7);
    assertThat(read.flag("flag")).isTrue();
    assertThat(read.flag("absent")).isFalse();
    assertThat(read.list("ids")).containsExactly(id.toString(), id.toString());
    assertThat(read.list("none")).isEmpty();
  }

  @Test
  void saysWhatTheJournalLacks() {
    assertThatThrownBy(() -> Args.decode("a=1\n").text("b"))
        .isInstanceOf(MalformedValueException.class)
        .hasMessageContaining("no b");
  }

  @ParameterizedTest
  @ValueSource(strings = {"disk=1-2-3-4-x", "disk=%", "other=1"})
  void aMalformedValueIsDamage(String stored) {
    assertThatThrownBy(() -> Problems.guard(() -> Args.decode(stored).id("disk")))
        .isInstanceOfSatisfying(
            DamagedException.class, e -> assertThat(e.code()).isEqualTo(ProblemCode.CATALOG));
  }
}
