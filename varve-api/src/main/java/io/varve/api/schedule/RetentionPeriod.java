// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;

@Doc("A part of a retention rule.")
public enum RetentionPeriod {
  /// One of the last N snapshots.
  LAST,
  /// The newest of its hour.
  HOURLY,
  /// The newest of its day.
  DAILY,
  /// The newest of its week.
  WEEKLY,
  /// The newest of its month.
  MONTHLY,
  /// The newest of its year.
  YEARLY
}
