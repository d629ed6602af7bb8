# The README's recording. Hide and Show cut the waits that its caption names.
Output demo.gif
Set Shell bash
Set FontFamily "DejaVu Sans Mono"
Set FontSize 14
Set Width 960
Set Height 460
Set Padding 16
Set Framerate 8
Set CursorBlink false
Set WaitTimeout 300s

Type "cat paddock.yml" Enter
Sleep 2s
Type "paddock up" Enter
Sleep 3s
Hide
Wait
Show
Sleep 4s

Ctrl+L
Type "sed -i s/512MiB/1GiB/ paddock.yml   # give db more memory" Enter
Sleep 1s
Type "paddock plan" Enter
Wait+Screen /next: paddock resize/
Sleep 5s

Ctrl+L
Type "paddock resize db" Enter
Sleep 1s
Hide
Wait
Show
Sleep 3s

Type "sed -i /queue/d paddock.yml   # a missing line deletes nothing" Enter
Sleep 1s
Type "paddock up" Enter
Wait+Screen /paddock destroy/
Sleep 6s
