# The README's recording. Hide and Show cut the waits that its caption names.
# Wait+Screen misses text after the terminal has scrolled, so each scene must fit the screen.
Output demo.gif
Set Shell bash
Set FontFamily "DejaVu Sans Mono"
Set FontSize 14
Set Width 1000
Set Height 520
Set Padding 16
Set Framerate 8
Set CursorBlink false
Set WaitTimeout 180s

# The first frame also serves as a still image, so it already shows the manifest.
Hide
Type "paddock init web --image local-mini" Enter
Wait+Screen /next: paddock up/
Wait
Type "cat paddock.yml" Enter
Wait+Screen /destroy keeps it/
Show
Sleep 5s

# The mini image and software emulation work on every host. Choosing emulation turns off the warning about KVM.
Hide
Type "sed -i '/^  vars:/a\    vm_accel: tcg' paddock.yml; clear" Enter
Sleep 1s
Show
Type "paddock up" Enter
Sleep 3s
Hide
Wait+Screen /Shell:/
Wait
Show
Sleep 3s

Type "paddock ssh web" Enter
Wait+Line /\$$/
Sleep 1s
Type "ping -c 1 db" Enter
Wait+Screen /packet loss/
Sleep 3s
Type "exit" Enter
Wait

Ctrl+L
Type "echo '    10.10.10.12: { nodename: queue }' >>paddock.yml" Enter
Sleep 1s
Type "paddock plan" Enter
Wait+Screen /next: paddock up/
Sleep 4s

Ctrl+L
Type "paddock up" Enter
Sleep 2s
Hide
Wait+Screen /Shell:/
Wait
Show
Sleep 2s
Type "paddock exec queue -- ping -c 1 web" Enter
Wait+Screen /packet loss/
Sleep 5s
