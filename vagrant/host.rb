# Reports what a Vagrantfile would do to the host instead of doing it. This covers the ordinary ways to run a command or
# to write a file. It is not a sandbox: the file runs with the user's rights.
module Recorder
  module Host
    MAX_OUTPUT_BYTES = 1 << 20
    MAX_MEMORY_BYTES = 2 << 30
    CPU_COUNT_QUERY = /\bnproc\b|_NPROCESSORS_|hw\.(ncpu|logicalcpu|physicalcpu)|processor.*cpuinfo|cpuinfo.*processor/.freeze
    UNAME_QUERY = %r{\A(?:/usr)?(?:/bin/)?(arch|uname(?: -[ms])?)(?: 2>\S+)?\z}.freeze
    # Files skip the creation of a disk that an earlier `vagrant up` has left.
    VAGRANT_STATE = %r{\.(vdi|vmdk|vhd)\z|/\.vagrant/machines/}.freeze
    WRITE_FLAGS = File::WRONLY | File::RDWR | File::CREAT | File::TRUNC

    @effects = Set.new
    @variables = {}
    @assigned = Set.new(['HOME'])
    @output = ''.b

    class << self
      def intercept
        limit_memory
        ENV.replace(Recorder.request['env'])
        watch_environment
        collect_output
        intercept_commands
        intercept_writes
        intercept_reads
      end

      def report(kind, subject)
        @effects << { kind: kind, subject: subject.to_s, at: Recorder.location }
      end

      def effects
        @effects.to_a
      end

      def variables
        @variables.map { |name, at| { name: name, at: at } }
      end

      def last_output
        @output.lines.map(&:strip).reject(&:empty?).last(2).join(' ')
      end

      private

      # Replaces a method of a class or an object. The block receives a proc that calls the original.
      def replace(owner, names, &handler)
        owner.prepend(Module.new do
          names.each do |name|
            define_method(name) do |*args, &block|
              handler.call(args, ->(with = args) { super(*with, &block) }, name, block)
            end
            ruby2_keywords(name) if respond_to?(:ruby2_keywords, true)
            private(name) if owner == Object
          end
        end)
      end

      def replace_kernel(names, &handler)
        [Object, Kernel.singleton_class].each { |owner| replace(owner, names, &handler) }
      end

      def limit_memory
        Process.setrlimit(:DATA, MAX_MEMORY_BYTES)
      rescue SystemCallError
        nil # The limit is already lower, or the system does not support it.
      end

      def watch_environment
        replace(ENV.singleton_class, %i[[] fetch key? has_key? include? member? values_at slice]) do |args, original, name|
          asker = caller_locations.find { |frame| File.dirname(frame.path.to_s) != __dir__ }
          names = %i[values_at slice].include?(name) ? args : args.first(1)
          names.each { |each| @variables[each] ||= Recorder.location unless @assigned.include?(each) } if Recorder.user_file?(asker&.path)
          original.call
        end
        replace(ENV.singleton_class, %i[[]= store]) { |args, original| original.call.tap { @assigned << args.first } }
      end

      def collect_output
        [STDOUT, STDERR].each do |stream|
          replace(stream.singleton_class, %i[write syswrite]) do |args|
            @output << args.map { |each| each.to_s.b }.join
            raise Refusal, 'the file has printed more than 1 MiB' if @output.bytesize > MAX_OUTPUT_BYTES

            0
          end
        end
      end

      def intercept_commands
        run = Kernel.method(:system)
        # Files check `$?`, which only a real process can set.
        @succeed = -> { run.call('/bin/sh', '-c', ':') }
        replace_kernel(%i[system exec spawn fork]) { |args| skip_command(args) }
        replace(Process.singleton_class, %i[exec spawn fork daemon kill]) { |args| skip_command(args) }
        replace_kernel(%i[`]) { |args| output_of(args) }
        replace(IO.singleton_class, %i[popen]) { |args, _, _, block| stream(output_of(args.first(1)), block) }
        replace(Open3.singleton_class, %i[capture2 capture2e capture3]) do |args, _, name|
          [output_of(args), *(name == :capture3 ? [''] : []), $?]
        end
      end

      def skip_command(args)
        report('command', command_text(args))
        @succeed.call
      end

      def output_of(args)
        text = command_text(args)
        answer = known_answer(text.strip)
        report(answer ? 'answered_query' : 'query', text)
        @succeed.call
        answer ? "#{answer}\n" : +''
      end

      # The number of CPUs, the architecture and the name of the kernel are known without the command.
      def known_answer(command)
        return Etc.nprocessors if command.match?(CPU_COUNT_QUERY)

        case command[UNAME_QUERY, 1]
        when 'arch', 'uname -m' then Etc.uname[:machine]
        when 'uname', 'uname -s' then Etc.uname[:sysname]
        end
      end

      def command_text(args)
        args.flatten.reject { |each| each.is_a?(Hash) }.join(' ')
      end

      def stream(text, block)
        block ? block.call(StringIO.new(text)) : StringIO.new(text)
      end

      def intercept_writes
        replace(File.singleton_class, %i[delete unlink rename truncate mkfifo]) { |args| skip_write(args.first) }
        replace(File.singleton_class, %i[link symlink chmod lchmod chown lchown utime]) { |args| skip_write(args.last) }
        replace(Dir.singleton_class, %i[mkdir rmdir delete unlink]) { |args| skip_write(args.first) }
        replace(IO.singleton_class, %i[write binwrite]) { |args| skip_write(args.first) }
        replace(IO.singleton_class, %i[copy_stream]) { |args, original| path?(args[1]) ? skip_write(args[1]) : original.call }
        replace(FileUtils.singleton_class, %i[cp copy cp_r copy_file copy_entry install mv move]) { |args| skip_write(args[1]) }
        replace(File, %i[initialize]) do |args, original|
          next original.call unless path?(args.first) && writes?(args)

          skip_write(args.first)
          original.call([File::NULL, 'r+'])
        end
        replace(File, %i[chmod chown truncate]) { 0 }
        replace_kernel(%i[open]) do |args, original, _, block|
          next original.call unless path?(args.first) && !args.first.to_s.match?(%r{\A\w+://})
          next stream(output_of([args.first.to_s[1..]]), block) if args.first.to_s.start_with?('|')

          options = args.last.is_a?(Hash) ? args.pop : {}
          options.empty? ? File.open(*args, &block) : File.open(*args, **options, &block)
        end
      end

      def skip_write(path)
        report('write', File.expand_path(path.to_s)) unless path.to_s == File::NULL
        0
      end

      def writes?(args)
        mode = args[1].is_a?(Hash) ? args[1][:mode] : args[1]
        mode.is_a?(Integer) ? mode & WRITE_FLAGS != 0 : mode.to_s.match?(/\A[^:]*[wa+]/)
      end

      def path?(value)
        value.is_a?(String) || value.is_a?(Pathname)
      end

      def intercept_reads
        @read_start = IO.method(:binread)
        @is_file = File.method(:file?)
        [File, FileTest, Dir].each do |type|
          replace(type.singleton_class, %i[exist? file? directory? readable?].select { |name| type.respond_to?(name) }) do |args, original|
            path = path?(args.first) ? File.expand_path(args.first) : ''
            home = Recorder.request['env']['HOME']
            # Files check for a key before they use it. Its contents stay masked.
            next original.call([Recorder.request['userHome'] + path.delete_prefix(home)]) if "#{path}/".start_with?("#{home}/.ssh/")

            report('home_lookup', path) if path.start_with?("#{home}/")
            !path.match?(VAGRANT_STATE) && original.call
          end
        end
        replace(IO.singleton_class, %i[read binread readlines]) do |args, original, name|
          text = key_placeholder(args.first)
          text.nil? ? original.call : (name == :readlines ? [text] : text)
        end
        replace(File.singleton_class, %i[open]) do |args, original, _, block|
          text = writes?(args) ? nil : key_placeholder(args.first)
          text.nil? ? original.call : stream(text, block)
        end
      end

      # Stands for a private key, or for a file in ~/.ssh. The translation turns it into a secret.
      def key_placeholder(file)
        return nil unless path?(file)

        path = File.expand_path(file)
        return nil unless path.start_with?("#{Recorder.request['env']['HOME']}/.ssh/") || private_key?(path)

        report('key_read', path)
        "\u{E000}#{path}\u{E001}"
      end

      def private_key?(path)
        @is_file.call(path) && @read_start.call(path, 64).to_s.match?(/\A\s*(-----BEGIN [A-Z ]*PRIVATE KEY|PuTTY-User-Key-File)/n)
      end
    end
  end
end
