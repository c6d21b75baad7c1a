// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.CloneVm;
import io.varve.engine.model.DiskView;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.clone.CloneNames;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// The names of a series of VM clones.
///
/// @param all from the first number on. A clone's position determines its address
/// @param added the last ones, which are to be created
record CloneSeries(List<String> all, List<String> added) {
  static CloneSeries of(CloneVm request, OperationContext context) {
    return of(request, request.continueSeries() ? highest(request.name(), context) : 0);
  }

  /// @param highest the highest number in use; a continued series starts after it
  static CloneSeries of(CloneVm request, int highest) {
    List<String> fresh =
        CloneNames.of(request.name(), Objects.requireNonNullElse(request.count(), 1));
    if (!request.continueSeries()) {
      return new CloneSeries(fresh, fresh);
    }
    List<String> all =
        IntStream.rangeClosed(1, highest + fresh.size())
            .mapToObj(number -> "%s-%03d".formatted(request.name(), number))
            .toList();
    return new CloneSeries(all, all.subList(highest, all.size()));
  }

  /// Also counts disks, because an unregistered VM leaves them behind. 0 if there is no series.
  static int highest(String stem, OperationContext context) {
    Pattern numbered = Pattern.compile(Pattern.quote(stem) + "-([0-9]{3,5})(-.*)?");
    return Stream.concat(
            context.internals().vmDirectory().list().stream().map(VmDirectory.Listing::name),
            context.varve().disks().list(null).stream().map(DiskView::name))
        .map(numbered::matcher)
        .filter(Matcher::matches)
        .mapToInt(match -> Integer.parseInt(match.group(1)))
        .max()
        .orElse(0);
  }
}
