// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.pool.MalformedValueException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

final class IntentCodecTest {
  private record All(
      UUID id,
      @Nullable UUID other,
      String name,
      boolean flag,
      long when,
      List<UUID> ids,
      List<String> names,
      String clone_) {}

  @Test
  void givesBackWhatWasPutIn() {
    UUID id = new UUID(1, 2);
    All all = new All(id, null, "a b=%\n", true, 7, List.of(id, id), List.of(), "c");
    Args args = Args.decode(IntentCodec.write(all).encode());
    assertThat(IntentCodec.read(All.class, args)).isEqualTo(all);
    assertThat(args.text("clone")).isEqualTo("c");
  }

  private record Item(Path source, @Nullable String format) {}

  private record Several(List<Item> files, List<UUID> ids) {}

  /// As the first release wrote the files of an adopted chain.
  @Test
  void eachRecordOfAListHasItsPlaceBeforeItsNames() {
    Several all =
        new Several(
            List.of(new Item(Path.of("/a"), "raw"), new Item(Path.of("b"), null)), List.of());
    Args args = Args.decode("files=2\nf0.source=%2Fa\nf0.format=raw\nf1.source=b\nids=\n");
    assertThat(IntentCodec.read(Several.class, args)).isEqualTo(all);
    assertThat(IntentCodec.write(all).encode()).isEqualTo(args.encode());
  }

  @Test
  void whatAnOlderVersionDidNotWriteIsNothing() {
    Args args = Args.decode("id=" + new UUID(1, 2) + "\nname=n\nids=\nnames=a b\nclone=c\n");
    assertThat(IntentCodec.read(All.class, args))
        .isEqualTo(new All(new UUID(1, 2), null, "n", false, 0, List.of(), List.of("a", "b"), "c"));
  }

  @Test
  void refusesToGuess() {
    assertThatThrownBy(() -> IntentCodec.read(All.class, Args.decode("name=n\n")))
        .isInstanceOf(MalformedValueException.class)
        .hasMessageContaining("no id");
  }
}
