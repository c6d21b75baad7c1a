// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.store.pool.TestPools;
import io.varve.engine.model.Consistency;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StateFolderTest {
  @TempDir Path folder;

  private StateRecord make(StateFolder states, long when) throws IOException {
    UUID id = UUID.randomUUID();
    StateRecord state =
        new StateRecord(
            id, "vm", "s" + when, when, Consistency.CRASH, null, null, List.of(), List.of());
    states.begin(state, null, folder);
    states.seal(state.sealed(Consistency.CRASH, List.of()));
    states.complete(id);
    return state;
  }

  @Test
  void theNotesOnAStateAreReadOnceAndForgottenWithIt() throws IOException {
    Files.createDirectory(TestPools.poolDir(folder).folder());
    StateFolder states =
        new StateFolder(
            folder.resolve("states"),
            folder,
            TestPools.poolDir(folder),
            TestPools.locks(folder),
            null);
    StateRecord second = make(states, 2);
    StateRecord first = make(states, 1);
    assertThat(states.all()).extracting(each -> each.record().name()).containsExactly("s1", "s2");
    Path notes =
        folder.resolve("states").resolve(first.id().toString()).resolve(SavedVmState.RECORD);
    Files.delete(notes);
    assertThat(states.all()).extracting(each -> each.record().name()).containsExactly("s1", "s2");
    states.discard(second.id());
    assertThat(states.all()).extracting(each -> each.record().name()).containsExactly("s1");
    states.discard(first.id());
    assertThat(states.all()).isEmpty();
  }
}
