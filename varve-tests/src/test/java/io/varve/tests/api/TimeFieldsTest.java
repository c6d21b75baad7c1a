// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.Map;
import org.junit.jupiter.api.Test;

/// Times and durations in requests.
class TimeFieldsTest extends ApiTest {
  @Test
  void aResultHasTheTimeAndABareMIsRefused() throws IOException {
    String snapshots = "/pools/p/disks/a/snapshots";
    Http.Answer bare = bed.socket().post(snapshots, Map.of("name", "a", "expires", "1m"));
    assertThat(bare.expect(400).text("/cure")).contains("1min");
    Http.Answer zoned =
        bed.socket().post(snapshots, Map.of("name", "b", "expires", "2090-07-01 2am Asia/Tokyo"));
    assertThat(zoned.expect(201).text("/expires")).isEqualTo("2090-06-30T17:00:00Z");
  }

  /// The console sends `before` as it was typed.
  @Test
  void aTimestampFieldAcceptsWhatTheCommandLineDoes() throws IOException {
    bed.pool("vault");
    for (String text :
        new String[] {"3d", "yesterday 18:00 UTC", "2026-12-01T06:30:00Z", "1m", "x"}) {
      Http.Answer answer =
          bed.socket()
              .post(
                  "/host-restores",
                  Map.of("source", "vault", "pool", "p", "dryRun", true, "before", text));
      assertThat(answer.body().contains("`before`"))
          .as(answer.body())
          .isEqualTo(text.matches("1m|x"));
    }
  }
}
