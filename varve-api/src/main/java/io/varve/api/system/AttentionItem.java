// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;

@Doc("Something that an administrator should look at.")
public record AttentionItem(
    @Doc("Why.") AttentionKind kind,
    @Doc("What the subject is.") SubjectKind subjectKind,
    @Doc("The pool, VM, disk or job.") String subject,
    @Doc("What is wrong.") String message,
    @Doc("What to do.") Fix fix,
    @Doc("True if data is at risk or something that was set up is not happening; false for advice.")
        boolean urgent) {}
