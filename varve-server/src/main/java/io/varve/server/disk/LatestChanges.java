// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.server.disk.NoteFile.Note;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/// Finds the last change of each byte among the notes of a disk.
final class LatestChanges {
  private LatestChanges() {}

  /// Returns pieces of the notes that do not overlap, by rising guest offset.
  ///
  /// @param notes oldest first
  static List<Note> of(List<Note> notes) {
    NavigableMap<Long, Note> latest = new TreeMap<>();
    for (Note note : notes) {
      uncover(latest, note.offset(), note.end());
      latest.put(note.offset(), note);
    }
    return List.copyOf(latest.values());
  }

  /// Takes a range out of the pieces.
  private static void uncover(NavigableMap<Long, Note> latest, long start, long end) {
    for (Map.Entry<Long, Note> next = latest.lowerEntry(end);
        next != null && next.getValue().end() > start;
        next = latest.lowerEntry(end)) {
      Note old = next.getValue();
      latest.remove(old.offset());
      if (old.offset() < start) {
        latest.put(old.offset(), part(old, old.offset(), start));
      }
      if (old.end() > end) {
        latest.put(end, part(old, end, old.end()));
      }
    }
  }

  private static Note part(Note note, long start, long end) {
    long host = note.isZero() ? note.host() : note.host() + start - note.offset();
    return new Note(start, end - start, host, note.layer());
  }
}
