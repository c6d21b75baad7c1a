// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.server.disk.NoteFile.Note;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.util.ArrayList;
import java.util.List;

class LatestChangesTest {
  private static final int SIZE = 200;

  @SeededTest
  void eachByteComesOnceAndFromItsLastNote(Seed seed) {
    var random = seed.random();
    for (int round = 0; round < 100; round++) {
      List<Note> notes = new ArrayList<>();
      for (int i = 0; i < 20; i++) {
        long host = random.nextInt(4) == 0 ? -1 : random.nextInt(1 << 20);
        notes.add(new Note(random.nextInt(SIZE - 40), 1 + random.nextInt(40), host, i));
      }

      List<Note> latest = LatestChanges.of(notes);

      assertThat(sources(latest)).isEqualTo(sources(notes));
      for (int i = 1; i < latest.size(); i++) {
        assertThat(latest.get(i).offset()).isGreaterThanOrEqualTo(latest.get(i - 1).end());
      }
    }
  }

  /// Where each byte comes from once the notes are applied in their order.
  private static String[] sources(List<Note> notes) {
    String[] sources = new String[SIZE];
    for (Note note : notes) {
      for (int i = 0; i < note.length(); i++) {
        sources[(int) note.offset() + i] =
            note.isZero() ? "zero" : note.layer() + ":" + (note.host() + i);
      }
    }
    return sources;
  }
}
