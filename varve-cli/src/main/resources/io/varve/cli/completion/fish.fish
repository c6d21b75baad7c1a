# Runs the shared functions in bash, which the varve launcher needs anyway. fish quotes the results.
function __varve_complete
    set -l before (commandline -opc)
    set -l current (commandline -ct | string unescape)
    for answer in (varve_program=$before[1] bash -c $__varve_answers varve $before[2..-1] "$current")
        if contains -- $answer //files
            __fish_complete_path "$current"
        else
            printf '%s\n' $answer
        end
    end
end

complete -c varve -f -a '(__varve_complete)'
