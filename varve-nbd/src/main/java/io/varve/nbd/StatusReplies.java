// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.RequestHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/// Answers what a range is made of, in the contexts that the client has chosen.
final class StatusReplies {
  private static final int MOST_STRETCHES = 4096;

  private final Session session;
  private final Export export;
  private final Replies replies;

  StatusReplies(Session session, Replies replies) {
    this.session = session;
    this.export = session.export();
    this.replies = replies;
  }

  void serve(RequestHeader header, Input in, Input.BeforeWaiting before) throws IOException {
    long length = header.length();
    List<Integer> wanted = new ArrayList<>();
    long payload = header.payload(session.extended());
    if (payload > 0) {
      length = chosen(payload, in, before, wanted);
    } else {
      for (int i = 0; i < session.contexts().size(); i++) {
        wanted.add(i);
      }
    }
    boolean known = (header.flags() & ~(Command.FUA | Command.ONE_EXTENT | Command.PAYLOAD)) == 0;
    if (!known
        || wanted.isEmpty()
        || length <= 0
        || !Ranges.inside(header.offset(), length, export.size())) {
      replies.error(header.cookie(), header.offset(), ErrorNumber.EINVAL, "");
      return;
    }
    int most = header.has(Command.ONE_EXTENT) ? 1 : MOST_STRETCHES;
    for (int i = 0; i < wanted.size(); i++) {
      boolean last = i == wanted.size() - 1;
      if (!context(header, wanted.get(i), length, most, last)) {
        return;
      }
    }
  }

  /// Takes the contexts that the request names. Returns the length of the range, -1 if they make no
  /// sense.
  private long chosen(long payload, Input in, Input.BeforeWaiting before, List<Integer> wanted)
      throws IOException {
    long most = Long.BYTES + (long) Integer.BYTES * session.contexts().size();
    if (payload < Long.BYTES || payload > most || payload % Integer.BYTES != 0) {
      in.skip(payload, before);
      return -1;
    }
    in.require((int) payload, before);
    ByteBuffer bytes = in.bytes();
    long length = bytes.getLong();
    boolean sound = true;
    for (long left = payload - Long.BYTES; left > 0; left -= Integer.BYTES) {
      int context = bytes.getInt();
      sound &= context >= 0 && context < session.contexts().size() && !wanted.contains(context);
      wanted.add(context);
    }
    return sound ? length : -1;
  }

  /// False if it failed, which the client has been told.
  private boolean context(RequestHeader header, int context, long length, int most, boolean last)
      throws IOException {
    replies.status(context, most);
    Stretches stretches = new Stretches(length, most);
    try {
      export.status(session.contexts().get(context), header.offset(), length, stretches);
    } catch (IOException | RuntimeException e) {
      replies.statusFailed();
      replies.error(header.cookie(), header.offset(), Failures.numberOf(e), "");
      return false;
    }
    if (!stretches.end()) {
      replies.statusFailed();
      replies.error(header.cookie(), header.offset(), ErrorNumber.EIO, "");
      return false;
    }
    replies.statusDone(header.cookie(), header.offset(), last);
    return true;
  }

  /// Joins neighbours that are alike, and keeps within the range.
  private final class Stretches implements Export.StatusSink {
    private final int most;
    private long left;
    private int sent;
    private long length;
    private long flags;

    Stretches(long range, int most) {
      this.left = range;
      this.most = most;
    }

    @Override
    public boolean stretch(long stretch, long with) {
      long part = Math.min(stretch, left);
      left -= part;
      if (length > 0 && flags != with) {
        put();
        if (sent == most) {
          return false;
        }
      }
      flags = with;
      length += part;
      return left > 0;
    }

    private void put() {
      replies.stretch(length, flags);
      sent++;
      length = 0;
    }

    /// False if there was nothing at all.
    boolean end() {
      if (length > 0) {
        put();
      }
      return sent > 0;
    }
  }
}
